import { type CliCall, defineCommand } from "../cli-command.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";

const OPTIONS = {
  all: { type: "boolean", help: "save all groups into the folder that is the only argument" },
  keep: { type: "string", value: "N", help: "with --all: add a dated subfolder, and keep the latest N" },
  every: { type: "string", value: "1m", help: "with --all: add to a series until stopped" },
  "keep-days": { type: "string", value: "7", help: "with --all: how long a series keeps backups" },
  except: {
    type: "string",
    multiple: true,
    value: "GROUP",
    help: "with --all: leave out a group, or 'game-*'; may be repeated",
  },
  ...NETWORK_OPTIONS,
  ...OPERATOR_OPTIONS,
} as const;

export type BackupCall = CliCall<typeof OPTIONS>;

export const backup = defineCommand({
  name: "backup",
  parameters: "[GROUP] [FILE]",
  summary: "writes the state of a running group to a file, or of all groups to a folder",
  details: `
Run it on a node's host as the service's user, or use --at with the secrets and
tickets of an observer. GROUP saves one group, even without a quorum, to FILE or
standard output. Backups are not encrypted. A database's is a SQLite file.

\`--all FOLDER\` saves all groups into an empty folder, and needs a quorum to keep
each outbox consistent with the queues it feeds. With --every, --keep-days or
\`s3://BUCKET/PREFIX\`, it adds to a series of daily full backups and increments.`,
  example: "mosaik backup orders orders.backup --data-dir data",
  usesNetwork: false,
  options: OPTIONS,
  run: async (call) => (await import("../backup/run-backup.ts")).runBackup(call),
});
