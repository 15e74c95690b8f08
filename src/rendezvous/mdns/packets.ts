import dnsPacket, { type Answer, type Question } from "dns-packet";

/** The largest packet of multicast DNS (RFC 6762, section 17). */
const PACKET_BYTES_MAX = 9_000;
/** Questions and records in one packet. An Ethernet frame holds about 100. */
const ITEMS_MAX = 256;
/** Labels and compression pointers in one name. Our longest name has 5 labels. */
const NAME_STEPS_MAX = 12;
const HEADER_BYTES = 12;
const FLAG = { response: 0x8000, opcodeAndError: 0x780f } as const;
const TYPE = { a: 1, ptr: 12, txt: 16, srv: 33 } as const;
/** The top bit of a class asks for a unicast response in a question, and flushes caches in a record. */
const CLASS = { mask: 0x7fff, internet: 1, any: 255 } as const;

/** The parts of a packet that can concern this service. */
export interface MdnsPacket {
  readonly id: number;
  readonly isResponse: boolean;
  readonly questions: readonly Question[];
  /** The A, PTR, SRV and TXT records of all sections. */
  readonly records: readonly Answer[];
}

interface Decoder<T> {
  decode(bytes: Buffer, offset: number): T;
}
/** `dns-packet` exports these, but its types omit them. */
const DECODERS = dnsPacket as unknown as { readonly question: Decoder<Question>; readonly answer: Decoder<Answer> };

/**
 * Decodes a packet from any host. Returns undefined if it is malformed, or one that multicast DNS must ignore.
 *
 * `dns-packet` trusts counts and lengths, and follows chains of compression pointers of any length. So this function
 * finds the boundaries itself, and passes on only questions and records that are cheap to decode.
 */
export function decodePacket(given: Uint8Array): MdnsPacket | undefined {
  if (given.length < HEADER_BYTES || given.length > PACKET_BYTES_MAX) return undefined;
  const bytes = Buffer.from(given.buffer, given.byteOffset, given.length);
  const flags = bytes.readUInt16BE(2);
  const questionCount = bytes.readUInt16BE(4);
  const count = questionCount + bytes.readUInt16BE(6) + bytes.readUInt16BE(8) + bytes.readUInt16BE(10);
  if ((flags & FLAG.opcodeAndError) !== 0 || count > ITEMS_MAX) return undefined;
  const questions: Question[] = [];
  const records: Answer[] = [];
  try {
    for (let item = 0, start = HEADER_BYTES; item < count; item++) {
      const isQuestion = item < questionCount;
      const fields = endOfName(bytes, start);
      const end = isQuestion ? fields + 4 : fields + 10 + bytes.readUInt16BE(fields + 8);
      if (end > bytes.length) return undefined;
      const dnsClass = bytes.readUInt16BE(fields + 2) & CLASS.mask;
      if ((dnsClass === CLASS.internet || dnsClass === CLASS.any) && isShortName(bytes, start)) {
        const upToEnd = bytes.subarray(0, end);
        if (isQuestion) questions.push(DECODERS.question.decode(upToEnd, start));
        else if (isWantedRecord(upToEnd, fields)) records.push(DECODERS.answer.decode(upToEnd, start));
      }
      start = end;
    }
  } catch {
    // A read went past the end, or `dns-packet` rejected a name.
    return undefined;
  }
  return { id: bytes.readUInt16BE(0), isResponse: (flags & FLAG.response) !== 0, questions, records };
}

export function encodeQuery(question: Question): Uint8Array {
  return dnsPacket.encode({ type: "query", questions: [question] });
}

export function encodeResponse(
  parts: Pick<dnsPacket.Packet, "id" | "questions" | "answers" | "additionals">,
): Uint8Array {
  return dnsPacket.encode({ type: "response", flags: dnsPacket.AUTHORITATIVE_ANSWER, ...parts });
}

/** DNS ignores the case of names. */
export function isSameName(one: string, other: string): boolean {
  return one.length === other.length && one.toLowerCase() === other.toLowerCase();
}

function isPointer(byte: number): boolean {
  return byte >= 0xc0;
}

function endOfName(bytes: Buffer, start: number): number {
  for (let at = start; ; ) {
    const length = bytes.readUInt8(at);
    if (length === 0) return at + 1;
    if (isPointer(length)) return at + 2;
    at += 1 + length;
  }
}

/** False for a compression loop, too. */
function isShortName(bytes: Buffer, start: number): boolean {
  for (let step = 0, at = start; step <= NAME_STEPS_MAX; step++) {
    const length = bytes.readUInt8(at);
    if (length === 0) return true;
    at = isPointer(length) ? bytes.readUInt16BE(at) & 0x3fff : at + 1 + length;
  }
  return false;
}

/**
 * @param bytes - end with the record
 * @param fields - the offset after its name
 */
function isWantedRecord(bytes: Buffer, fields: number): boolean {
  const data = fields + 10;
  switch (bytes.readUInt16BE(fields)) {
    case TYPE.a:
      return bytes.length - data === 4;
    case TYPE.ptr:
      return isShortName(bytes, data);
    case TYPE.srv:
      return isShortName(bytes, data + 6);
    case TYPE.txt:
      // Each byte can be a separate string, which costs an allocation. Our record has about 110 bytes.
      return bytes.length - data <= 512;
    default:
      return false;
  }
}
