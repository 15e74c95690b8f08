import { testExchanges } from "../exchanges.ts";

testExchanges("0.4.0");
