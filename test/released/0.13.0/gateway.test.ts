import { testExchanges } from "../exchanges.ts";

testExchanges("0.13.0");
