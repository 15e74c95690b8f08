import { testMessages } from "../samples.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

testMessages("0.11.0", SAMPLES, CONSTANTS);
