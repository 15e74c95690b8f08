import { makeTlsBench } from "../../../test/transport/benches.ts";
import { circuitConformance } from "../../../test/transport/circuit-conformance.ts";
import { transportConformance } from "../../../test/transport/conformance.ts";

transportConformance("tls", makeTlsBench);
circuitConformance("tls", makeTlsBench);
