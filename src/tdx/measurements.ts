import type { OneOrMore, Options } from "../env/index.ts";

/** The measurement registers of a guest, each as 96 lower-case hex digits. */
export type Measurements = Readonly<Record<"mrTd" | "rtMr0" | "rtMr1" | "rtMr2" | "rtMr3", string>>;

/**
 * What a guest must run. Each register is a hex value in either case, a list of values, or `"any"`. MRTD covers the
 * firmware, RTMR0 the virtual hardware, RTMR1 the kernel, and RTMR2 its command line and the service.
 *
 * `rtMr0: "any"` trusts the host, because the guest's kernel runs code from the host's ACPI tables. Only `rtMr3`
 * defaults to `"any"`.
 */
export type MeasurementRule = Readonly<Record<"mrTd" | "rtMr0" | "rtMr1" | "rtMr2", OneOrMore<string>>> &
  Options<Record<"rtMr3", OneOrMore<string>>>;
