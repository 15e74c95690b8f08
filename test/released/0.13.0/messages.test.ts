import { testMessages } from "../samples.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

testMessages("0.13.0", SAMPLES, CONSTANTS);
