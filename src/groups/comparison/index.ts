/** Detects replicas whose states have diverged. */
export { ReplicaComparison } from "./replica-comparison.ts";
