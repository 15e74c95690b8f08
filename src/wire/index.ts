/**
 * Links between two peers, and the formats of what they send: frames, hellos and values.
 *
 * A `ByteStream` is what a transport provides: ordered bytes both ways between two peers that proved their ids. A
 * `Link` cuts these bytes into frames (length, version, kind, payload). The first frame of each side is its hello. The
 * acceptor answers a hello only if network, version and the proof of the secret are right. So a peer at the other end
 * of a link belongs to the network, and both ends know which version they speak. Frame kinds below 16 belong to the
 * link: hello, close, ping and pong. All other kinds belong to the protocol.
 *
 * A link ends once, with a code and a reason (`CLOSE`). The peer receives all frames that were sent before the end.
 * Silence, a peer that reads too slowly and bytes that cannot be decoded end a link too, each with a code of its own.
 * The end of one link does not affect other links.
 *
 * All received bytes are hostile until decoded. `FrameDecoder`, `ByteReader` and the codec compare each length with its
 * limit and with the bytes that are there, before they allocate anything for it. They throw `DecodeError` and nothing
 * else. A handler of frames may let a `DecodeError` through, and the link closes with `protocolViolation`. Any other
 * error that a handler throws is reported as a bug of mosaik.
 *
 * Protocols write their messages by hand with `ByteWriter` and `ByteReader`. Values of users go through a `Codec`. The
 * default codec, `messagePack`, takes plain data and returns equal data. Schemas check values where they enter and
 * leave (`validate`).
 *
 * A value has a form (`ValueForm`). Version 0.1.0 peers read form 1 only. Form 2 is for values that those peers refuse,
 * such as -0, a `Set` or a long array. Writers and readers take form 1 only, unless the caller allows form 2. Each
 * value is written in the lowest form that it has:
 *
 * - Within a message: if all readers take form 2, set `writer.valueForm = 2` and write with `inlineMessagePack` or
 *   `writeNamed`. Then `writer.valueFormSeen` is the form that was needed. The reader sets `reader.valueForm = 2` for
 *   messages that may hold form 2.
 * - Alone: `encodeMessagePack(value, 2)` returns `{ bytes, form }`, and `decodeMessagePack(bytes, 2)` returns the
 *   value.
 *
 * The bytes of a value do not tell its form, so the message around them has to. Bytes that were sent or stored as form
 * 1 are read as form 1. Version 0.1.0 rejects form 2 there, and every replica has to refuse the same bytes.
 *
 * Files: `byte-writer`, `byte-reader` and `frames` do no I/O. `channel` sends and receives frames over one stream, with
 * batches (`outbox`) and `keep-alive`. `handshake` exchanges the hellos and makes a `link` of a channel. `codec` is
 * `value-writer` and `value-reader`. The layouts are in docs/internals/wire.md.
 */
export { ByteReader, DecodeError } from "./byte-reader.ts";
export type { ByteStream, ByteStreamHandlers } from "./byte-stream.ts";
export { type Allocate, ByteWriter, varintBytes } from "./byte-writer.ts";
export {
  type Codec,
  checkCodec,
  decodeMessagePack,
  encodeMessagePack,
  encodeMessagePackText,
  type InlineCodec,
  inlineCodec,
  inlineMessagePack,
  messagePack,
} from "./codec.ts";
export {
  cutText,
  decodeHello,
  encodeHello,
  HELLO_PAYLOAD_BYTES_MAX,
  HELLO_SECTIONS_MAX,
  negotiateVersion,
} from "./control-frames.ts";
export {
  beginFrame,
  encodeFrame,
  FRAME_HEADER_BYTES,
  FRAME_VERSION,
  type Frame,
  FrameDecoder,
  finishFrame,
  isAloneInBuffer,
  KIND,
  splitFrame,
  writeFrameHeader,
} from "./frames.ts";
export {
  type AcceptDecision,
  type AcceptLinkOptions,
  acceptLink,
  HandshakeError,
  type InitiateLinkOptions,
  initiateLink,
  type LinkOptions,
  type LinkProofs,
  NAME_OR_SECRET,
} from "./handshake.ts";
export { parseWithSchema, type Schema, type Validated, validate } from "./schema.ts";
export {
  CLOSE,
  type Hello,
  type HelloSections,
  type Link,
  type LinkClose,
  type LinkHandlers,
  type ReceivedHello,
} from "./types.ts";
export type { ValueForm } from "./value-forms.ts";
export { kindOf, type ValueKind } from "./value-kinds.ts";
export { readNamed } from "./value-reader.ts";
export { writeNamed } from "./value-writer.ts";
