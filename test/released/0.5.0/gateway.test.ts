import { testExchanges } from "../exchanges.ts";

testExchanges("0.5.0");
