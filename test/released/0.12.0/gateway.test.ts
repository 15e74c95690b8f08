import { testExchanges } from "../exchanges.ts";

testExchanges("0.12.0");
