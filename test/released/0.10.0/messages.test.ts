import { testMessages } from "../samples.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

testMessages("0.10.0", SAMPLES, CONSTANTS);
