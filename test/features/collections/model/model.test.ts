/**
 * Compares the whole collections API with a plain in-memory model that follows the guides.
 *
 * Each kind of collection has a file that describes its methods. `steps.ts` generates programs from them, `run.ts` runs a program on virtual time, and
 * `predict.ts` has the rules that all kinds share.
 */
import { CURRENT } from "../../../compat/builds/builds.ts";
import { testModel } from "./suite.ts";

testModel("on one version", async () => ({ follower: CURRENT, leader: CURRENT }), 1);
