/** Reads an event log in the TCG's crypto-agile format, which both a TPM's firmware and a TDX guest's write. */

export interface LoggedMeasurement {
  /** A PCR, or in a TDX guest the number of an RTMR plus one. */
  readonly register: number;
  readonly type: number;
  readonly sha384: Buffer;
  readonly data: Buffer;
}

export const EVENT_TYPE = { noAction: 3, separator: 4, tag: 6, application: 0x8000_0003, action: 0x8000_0007 } as const;
const SHA_384 = 0x0c;

export function parseEventLog(log: Buffer): readonly LoggedMeasurement[] {
  // The first event has an older format, and lists the size of each algorithm's digests.
  const digestBytes = new Map<number, number>();
  for (let index = 0; index < log.readUInt32LE(56); index++)
    digestBytes.set(log.readUInt16LE(60 + 4 * index), log.readUInt16LE(62 + 4 * index));
  let offset = 32 + log.readUInt32LE(28);
  const take = (bytes: number): Buffer => {
    offset += bytes;
    return log.subarray(offset - bytes, offset);
  };
  const events: LoggedMeasurement[] = [];
  // The unused rest of a TDX guest's log is filled with 0xff.
  while (offset < log.length && log.readInt32LE(offset) !== -1) {
    const [register, type] = [take(4).readUInt32LE(), take(4).readUInt32LE()];
    let sha384: Buffer | undefined;
    for (let left = take(4).readUInt32LE(); left > 0; left--) {
      const algorithm = take(2).readUInt16LE();
      const digest = take(digestBytes.get(algorithm) ?? 0);
      if (algorithm === SHA_384) sha384 = digest;
    }
    if (sha384 === undefined) throw new Error(`event ${events.length} has no SHA-384 digest`);
    const data = take(take(4).readUInt32LE());
    if (type !== EVENT_TYPE.noAction) events.push({ register, type, sha384, data });
  }
  return events;
}
