const { DIALECT: dialect, DATABASE_URL: url, MOSAIK_SQL_TOKEN: authToken } = process.env;

export default {
  dialect,
  schema: "./drizzle-schema.mjs",
  // The dialect "sqlite" has no option for a token.
  dbCredentials: dialect === "turso" ? { url, authToken } : { url: `${url}?authToken=${authToken}` },
};
