import { memoryAdapter } from "better-auth/adapters/memory";

// Each process has its own, so a session can reach the others only through mosaik.
export const database = memoryAdapter({ user: [], account: [] });
