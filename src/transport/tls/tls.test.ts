import { makeTlsBench } from "../../../test/features/transport/benches.ts";
import { circuitConformance } from "../../../test/features/transport/circuit-conformance.ts";
import { transportConformance } from "../../../test/features/transport/conformance.ts";

transportConformance("tls", makeTlsBench);
circuitConformance("tls", makeTlsBench);
