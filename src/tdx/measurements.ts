import type { OneOrMore, Options } from "../env/index.ts";

/** The measurement registers of a guest, each as 96 lower-case hex digits. */
export type Measurements = Readonly<Record<"mrTd" | "rtMr0" | "rtMr1" | "rtMr2" | "rtMr3", string>>;

/**
 * The software that a guest must run. Each register is a hex value in either case, a list of values, or `"any"`. Three
 * are required, because MRTD covers only the firmware: RTMR1 covers the kernel, and RTMR2 its command line and the
 * service. The other two default to `"any"`.
 */
export type MeasurementRule = Readonly<Record<"mrTd" | "rtMr1" | "rtMr2", OneOrMore<string>>> &
  Options<Record<"rtMr0" | "rtMr3", OneOrMore<string>>>;
