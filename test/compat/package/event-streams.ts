import { equal } from "node:assert/strict";
import { until } from "./recipe-processes.ts";

interface EventStream {
  text: string;
  /** It is `broken` if the server cut the connection instead of ending the response. */
  state: "open" | "ended" | "broken";
}

/** Resolves once the server has subscribed, which it shows by sending `greeting`. */
export async function openEventStream(url: string, greeting: string): Promise<EventStream> {
  const { body } = await fetch(url);
  const stream: EventStream = { text: "", state: "open" };
  body?.pipeTo(new WritableStream({ write: (bytes) => void (stream.text += Buffer.from(bytes)) })).then(
    () => (stream.state = "ended"),
    () => (stream.state = "broken"),
  );
  await until(async () => stream.text.includes(greeting));
  return stream;
}

export async function expectEnd(stream: EventStream | undefined): Promise<void> {
  await until(async () => stream?.state !== "open");
  equal(stream?.state, "ended");
}
