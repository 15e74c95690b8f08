/**
 * The node's side of inspection: `InspectionServer` answers inspectors with `reportOf` and `readFor`. The command
 * `mosaik` never loads it.
 */

export { peersWithoutFirstSecret } from "./access-report.ts";
export { offerInspection } from "./offer-inspection.ts";
