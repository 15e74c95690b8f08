/** Why a group is offline or degraded, and whether this node can be stopped safely. This folder only reports, and changes nothing. */
export { DeployReadiness } from "./deploy-readiness.ts";
export { Health } from "./health.ts";
export { pairText } from "./pair-warning.ts";
