// A prompt at the bottom of the terminal, with lines printed above it.
import { clearScreenDown, createInterface, cursorTo, moveCursor } from "node:readline";

/** Control characters would let other participants move the cursor or set the clipboard, and bidi controls would let them reorder a line. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

const { stdin, stdout } = process;

export class Terminal {
  readonly #readline = createInterface({ input: stdin, output: stdout, prompt: "" });
  /** False for pipes, and once the input has ended. */
  #hasPrompt = this.#readline.terminal;

  constructor(onLine: (line: string) => void, onEnd: () => void) {
    let rows = 1;
    stdin.prependListener("keypress", (text) => {
      if (text === "\r" || text === "\n") rows = this.#measure();
    });
    this.#readline.on("line", (line) => {
      // Erase the typed line, because it comes back from the room as a message.
      this.#erase(rows);
      onLine(line);
      this.#drawPrompt();
    });
    this.#readline.on("SIGCONT", () => this.#drawPrompt());
    this.#readline.on("close", () => {
      this.#erase();
      this.#hasPrompt = false;
      onEnd();
    });
    // Reads and writes fail once the terminal's window has been closed.
    for (const stream of [this.#readline, stdin, stdout]) stream.on("error", onEnd);
  }

  /** Prints a line without disturbing the one that is being typed. */
  print(line: string): void {
    this.#erase();
    stdout.write(`${line.replace(UNSAFE, "\uFFFD")}\n`);
    this.#drawPrompt();
  }

  setPrompt(prompt: string): void {
    if (prompt === this.#readline.getPrompt()) return;
    this.#erase();
    this.#readline.setPrompt(prompt);
    this.#drawPrompt();
  }

  #drawPrompt(): void {
    if (!this.#hasPrompt) return;
    // Otherwise readline moves up to where a wrapped line used to start, and overwrites what was just printed.
    Object.assign(this.#readline, { prevRows: 0 });
    this.#readline.prompt(true);
  }

  #erase(rowsAbove = this.#readline.getCursorPos().rows): void {
    if (!this.#hasPrompt) return;
    moveCursor(stdout, 0, -rowsAbove);
    cursorTo(stdout, 0);
    clearScreenDown(stdout);
  }

  /** Moves the cursor to the end of the typed line, and returns how many rows the line takes. */
  #measure(): number {
    this.#readline.write(null, { ctrl: true, name: "e" });
    // If the line fills its last row exactly, the terminal may not have wrapped yet.
    if (this.#readline.getCursorPos().cols === 0) this.#readline.write(" ");
    return this.#readline.getCursorPos().rows + 1;
  }
}
