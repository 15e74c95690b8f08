/**
 * The secondary storage holds sessions, one-time tokens and rate limits. Users and accounts stay in your database.
 *
 * Keep the `sync`. Without it, other nodes can accept a session right after its logout. For the same reason, leave
 * `session.cookieCache` off, because better-auth then trusts the cookie without reading the store.
 *
 * If `database` is a mosaik database, leave its `transaction` option off. Otherwise better-auth hashes each new password
 * under the writer lock, and all other writes wait for that.
 *
 * If the store fails, better-auth's request handler can reject. With `node:http` or Express 4, catch that rejection, or
 * it ends the process.
 */
import { betterAuth } from "better-auth";
import { defineMap } from "mosaik";
import { database } from "./database.js"; // yours
import { expiry, hash, web } from "./shared.js";

const values = web.collection(defineMap<string, string>("auth"));
const counts = web.collection(defineMap<string, number>("auth-limits"));

export const auth = betterAuth({
  database,
  emailAndPassword: { enabled: true },
  secondaryStorage: {
    async get(key) {
      await web.sync(); // sees a logout on any node
      return values.get(hash(key)) ?? null;
    },
    set: (key, value, seconds = 0) => values.set(hash(key), value, expiry(seconds * 1_000)),
    async delete(key) {
      await values.delete(hash(key));
    },
    async getAndDelete(key) {
      const { result } = await web.transaction((on) => {
        const value = values.get(hash(key)) ?? null;
        on(values).delete(hash(key));
        return value;
      });
      return result;
    },
    increment: async (key, seconds) => (await counts.increment(hash(key), 1, expiry(seconds * 1_000))).result,
  },
});
