import { describeZoneProperties } from "../../../test/support/groups/zone-properties.ts";

describeZoneProperties({ runs: 200, swapsAbove: 50 });
