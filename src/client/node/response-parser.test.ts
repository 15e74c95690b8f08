import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { type ResponseHead, ResponseParser } from "./response-parser.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

function parse(text: string, step = text.length) {
  const seen: { head?: ResponseHead; body: string; isReusable?: boolean } = { body: "" };
  const parser = new ResponseParser({
    onHead: (head) => Object.assign(seen, { head }),
    onBody: (bytes) => Object.assign(seen, { body: seen.body + bytes }),
    onEnd: (isReusable) => Object.assign(seen, { isReusable }),
  });
  for (let at = 0; at < text.length; at += step) parser.push(Buffer.from(text.slice(at, at + step)));
  return { ...seen, parser };
}

test("a response is the same however it is split", () => {
  const long = "x".repeat(1_100);
  for (const [text, ...expected] of [
    [`${OK}Content-Length: 4\r\n\r\na\r\nb`, 200, "a\r\nb", true],
    [`${OK}cookie: ${long}\r\ncontent-length:1100\r\n\r\n${long}`, 200, long, true],
    [`${CHUNKED}2\r\n\r\n\r\nA;name=1\r\n0123456789\r\n0\r\nTrailer: 1\r\n\r\n`, 200, "\r\n0123456789", true],
    ["HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 204\r\n\r\n", 204, "", true],
    [`${OK}Connection: Close\r\nContent-Length: 0\r\n\r\n`, 200, "", false],
    ["HTTP/1.0 502 Bad Gateway\r\nContent-Length: 1\r\n\r\na", 502, "a", false],
    [`${OK}\r\nuntil the end`, 200, "until the end", undefined],
  ] as const) {
    for (const step of [1, 2, 3, 5, 511, 513, text.length]) {
      const { head, body, isReusable, parser } = parse(text, step);
      deepEqual([head?.status, body, isReusable], expected);
      equal(parser.endsWithConnection, isReusable === undefined);
    }
  }
});

test("headers are found by their whole name", () => {
  const { head } = parse(`${OK}X-Date: 1\r\nDATE:  Tue \r\nVia: a\r\nvia: b\r\n\r\n`);
  deepEqual([head?.get("date"), head?.get("via"), head?.get("x")], ["Tue", "a, b", null]);
});

test("bytes after a response keep its connection from being used again", () => {
  equal(parse(`${OK}Content-Length: 1\r\n\r\nab`).isReusable, false);
});

test("a response with an unclear end is rejected", () => {
  for (const text of [
    "SSH-2.0\r\n\r\n",
    `${OK}Content-Length: -1\r\n\r\n`,
    `${OK}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`,
    `${OK}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`,
    `${OK}Transfer-Encoding: gzip\r\n\r\n`,
    `${CHUNKED}1x\r\n`,
    `${CHUNKED}1\r\nab\r\n`,
    OK + "x".repeat(70_000),
  ])
    throws(() => parse(text), { code: "EPROTO" });
});
