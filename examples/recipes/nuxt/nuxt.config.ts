import { readMigrationFiles } from "drizzle-orm/migrator";

const migrations = () => readMigrationFiles({ migrationsFolder: "drizzle" }).map(({ sql }) => sql.join("\n;"));

export default defineNuxtConfig({
  compatibilityDate: "2027-01-01",
  nitro: { virtual: { "#migrations": () => `export default ${JSON.stringify(migrations())}` } },
});
