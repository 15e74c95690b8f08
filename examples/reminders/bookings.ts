// Sends a reminder a day before each booking, through a database's outbox. See docs/guides/sqlite.md.
import { type CollectionGroup, defineQueue } from "mosaik";
import { type Database, defineDatabase, openOutbox } from "mosaik/sqlite";

export const DAY_MS = 86_400_000;
export const Clinic = defineDatabase("clinic", {
  migrations: ["CREATE TABLE bookings (id TEXT PRIMARY KEY, starts_at INTEGER)"],
});
export const Reminders = defineQueue<{ id: string; startsAt: number }>("reminders", { maxBytes: 24 * 1024 * 1024 });

export function openBookings(db: Database, jobs: CollectionGroup, remind: (id: string) => Promise<unknown>) {
  const outbox = openOutbox(db, jobs, Reminders);
  jobs.collection(Reminders).work(async ({ value: { id, startsAt } }) => {
    const { rows } = await db.query("SELECT 1 FROM bookings WHERE id = ? AND starts_at = ?", [id, startsAt]);
    if (rows.length > 0) await remind(id); // otherwise it was cancelled, or has just moved
  });
  return {
    bookOrMove: (id: string, startsAt: number) =>
      db.transaction(async (tx) => {
        await tx.query(
          "INSERT INTO bookings VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET starts_at = excluded.starts_at",
          [id, startsAt],
        );
        // The job has the booking's id, so `replace` moves it when the booking moves.
        await outbox.add(tx, { id, startsAt }, { id, at: startsAt - DAY_MS, replace: true });
      }),
    cancel: (id: string) => db.query("DELETE FROM bookings WHERE id = ?", [id]),
  };
}
