import type { GroupProblems } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { FileProgress } from "../catch-up/file-source.ts";
import type { DiagnosedFile, DiagnosedNode } from "./diagnosed-member.ts";
import type { OfflineReason } from "./offline-reason.ts";

const MiB = 1024 * 1024;
/** A shorter copy is not worth a line in the log. */
const COPY_QUIET_MS = 10_000;

export interface FileProblemsOptions {
  readonly group: string;
  readonly problems: GroupProblems;
  readonly selfId: PeerId;
  readonly raftNode: () => Pick<DiagnosedNode, "file" | "writeHold"> | undefined;
  readonly describe: (peer: PeerId) => string;
}

/**
 * Reports a damaged or overloaded `StateFile`, and the progress of its copy. `Health` reports a disk that rejects its
 * writes, as for the log.
 */
export class FileProblems {
  readonly #options: FileProblemsOptions;
  #isDamaged = false;
  #isOverloaded = false;
  #isHeld = false;

  constructor(options: FileProblemsOptions) {
    this.#options = options;
  }

  /** A backlog becomes a problem, and stops being one, with time alone. */
  get needsCheck(): boolean {
    return this.#isOverloaded || this.#isHeld || this.#file?.hasBacklog === true;
  }

  /** Why the file keeps this member offline, if it does. */
  get offline(): OfflineReason | undefined {
    const { group } = this.#options;
    const { copy, damage, trouble, blocker } = this.#file ?? {};
    if (blocker !== undefined) return { code: "database-behind", text: this.#blockedText(blocker) };
    if (trouble !== undefined)
      return { code: "storage-full", text: `this node cannot write database \`${group}\`: ${trouble}` };
    if (copy !== undefined) return { code: "waiting", text: this.#copyText(copy) };
    return damage === undefined ? undefined : { code: "file-damaged", text: this.#damageText(damage) };
  }

  /** @param reported - the text of the problem that is already open, because it is why the member is offline */
  refresh(reported: string): void {
    const { problems } = this.#options;
    const copy = this.#file?.copy;
    this.reportDamage();
    this.#reportBacklog();
    this.#reportHold();
    const text = copy && this.#copyText(copy);
    if (text === undefined || text === reported) problems.end("waiting", "copy");
    else problems.begin("waiting", "copy", text, { quietMs: COPY_QUIET_MS });
  }

  /**
   * Also called for each change, because a small file is repaired between two refreshes, and the log must still show
   * the damage.
   */
  reportDamage(): void {
    const damage = this.#file?.damage;
    if (damage !== undefined) this.#options.problems.begin("file-damaged", "", this.#damageText(damage));
    else if (this.#isDamaged) this.#options.problems.end("file-damaged", "");
    this.#isDamaged = damage !== undefined;
  }

  get #file(): DiagnosedFile | undefined {
    return this.#options.raftNode()?.file;
  }

  #reportHold(): void {
    const { group, problems, selfId, describe } = this.#options;
    const holder = this.#options.raftNode()?.writeHold.holder;
    this.#isHeld = holder !== undefined;
    if (holder === undefined) return problems.end("database-behind", "held");
    const cause = `${holder === selfId ? "this node" : describe(holder)} cannot keep more of them during a backup or a member's copy`;
    const fix = "they continue when it ends, so let it finish or cancel it, and give the next one a faster connection";
    problems.begin("database-behind", "held", `writes to database \`${group}\` wait or fail, because ${cause}: ${fix}`);
  }

  #reportBacklog(): void {
    const { group, problems } = this.#options;
    const file = this.#file;
    const blocker = file?.blocker;
    this.#isOverloaded = blocker !== undefined || (file?.isOverloaded === true && file.trouble === undefined);
    if (blocker === undefined) problems.end("database-behind", "blocked");
    else problems.begin("database-behind", "blocked", this.#blockedText(blocker));
    if (blocker !== undefined || !this.#isOverloaded) return problems.end("database-behind", "");
    const fix = "unless a migration is running, look for statements that lack an index, write less, or check the disk";
    problems.begin(
      "database-behind",
      "",
      `database \`${group}\` is seconds behind with its writes on this node, so calls wait or fail: ${fix}`,
    );
  }

  #blockedText(blocker: string): string {
    const fix =
      "if it never ends, run `mosaik backup`, which leaves out that command and all later writes, and restore that backup";
    return `database \`${this.#options.group}\` is blocked on this node, because ${blocker}: ${fix}`;
  }

  #damageText(damage: string): string {
    const lastResort = this.#file?.hasSurplus
      ? "run `recover` with `force` on exactly one member"
      : "restore a backup, which loses the writes since then";
    const fix = `the node copies the file from another member; if none has a sound file, ${lastResort}`;
    return `this node cannot serve database \`${this.#options.group}\`, because ${damage}: ${fix}`;
  }

  #copyText({ source, bytes, totalBytes }: FileProgress): string {
    const copying = `this node is copying database \`${this.#options.group}\` from ${this.#options.describe(source)}`;
    if (totalBytes === undefined) return `${copying}, which is checking its file first`;
    const percent = Math.floor((100 * bytes) / totalBytes);
    return `${copying}: ${Math.floor(bytes / MiB)} of ${Math.ceil(totalBytes / MiB)} MiB (${percent}%)`;
  }
}
