// Runs inside the source of 0.5.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
export {};
