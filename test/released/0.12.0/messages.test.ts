import { testMessages } from "../samples.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

testMessages("0.12.0", SAMPLES, CONSTANTS);
