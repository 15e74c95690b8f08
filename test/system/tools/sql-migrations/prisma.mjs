// Generates the script that `prisma migrate diff --script` prints, and runs it.
import { createClient } from "@libsql/client";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { bindMigrationAwareSqlAdapterFactory } from "@prisma/driver-adapter-utils";
import { SchemaEngine } from "@prisma/schema-engine-wasm";

function schemaWith(item) {
  const content = `
    datasource db {
      provider = "sqlite"
    }
    model orders {
      id    Int @id
      item  ${item}
      lines lines[]
      @@index([item])
    }
    model lines {
      id     Int @id
      parent Int
      order  orders @relation(fields: [parent], references: [id], onDelete: Cascade)
    }`;
  return { tag: "schemaDatamodel", files: [{ path: "schema.prisma", content }] };
}

const schemas = [{ tag: "empty" }, schemaWith("String?"), schemaWith('String @default("tea")')];
const [from, to] = schemas.slice(Number(process.env.MIGRATION) - 1);
const adapter = bindMigrationAwareSqlAdapterFactory(new PrismaLibSql({ url: ":memory:" }));
const engine = await SchemaEngine.new({}, () => {}, adapter);
const filters = { externalTables: [], externalEnums: [] };
const { stdout: script } = await engine.diff({ from, to, script: true, exitCode: null, filters });

const client = createClient({ url: process.env.DATABASE_URL, authToken: process.env.MOSAIK_SQL_TOKEN });
await client.executeMultiple(script);
client.close();
