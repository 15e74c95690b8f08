/**
 * Looking at a network from outside: the protocol by which a node answers visitors, and the picture that a visitor makes of all answers.
 *
 * A visitor proves the network's secret, and shows its tickets, on a link of its own. It is no peer: no node counts it, finds it or waits for it. It can only read. What it gets has no
 * payloads and no secrets, and keys and values only if it asks for a collection. `Visitor` asks, and `server/` answers on the side of the
 * node. `docs/internals/inspection.md` has the frames and their limits.
 */
export { CollectionReader, ReadError, type ReadFailure } from "./collection-reader.ts";
export { INSPECTION_PROTOCOL, TOPIC } from "./frames.ts";
export { type GroupReport, type NodeReport, type PeerReport, type ReportedProblem, readReport } from "./node-report.ts";
export { type OpenSurvey, openSurvey, type SurveyTarget } from "./open-survey.ts";
export {
  aheadMs,
  type NetworkVerdict,
  type Picture,
  type PictureEvent,
  type PictureGroup,
  type PictureNode,
  type PictureProblem,
  type PictureRole,
  pictureOf,
} from "./picture.ts";
export type { PictureAdmission, PictureObjection } from "./picture-access.ts";
export type { PictureCollections, PictureLock } from "./picture-collections.ts";
export type { PictureRotation } from "./picture-rotation.ts";
export type { PictureStream, PictureStreamLink } from "./picture-streams.ts";
export { type ReadCollection, type ReadItem, storedValue } from "./read-collection.ts";
export type { GroupHistory } from "./reported-history.ts";
export { type ReceivedReport, type Survey, Surveyor, type SurveyorOptions, type Unasked } from "./survey.ts";
export { Visit, VisitError, type VisitFailure, Visitor, type VisitorOptions } from "./visit.ts";
