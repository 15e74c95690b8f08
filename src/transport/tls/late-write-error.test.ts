import { equal } from "node:assert/strict";
import { setImmediate as nextTick } from "node:timers/promises";
import { makeTlsBench } from "../../../test/features/transport/benches.ts";
import { checkOn } from "../../../test/features/transport/conformance.ts";
import { connect, Reader, sequence } from "../../../test/features/transport/conformance-kit.ts";

checkOn(makeTlsBench)("the peer's last bytes arrive, even if a write fails before they are read", async (bench) => {
  for (const isDialer of [true, false]) {
    const { near, far } = await connect(bench);
    const [ours, theirs] = isDialer ? [near, far] : [far, near];
    const [here, there] = [new Reader(ours), new Reader(theirs)];
    // Lets the handshake's last writes finish, so that the next ones reach the kernel immediately.
    for (let left = 5; left > 0; left--) await nextTick();
    // The rest runs in the tick of this read, so the sockets are not polled again before the second write.
    ours.write(Buffer.from("hello"));
    await there.until(() => there.length > 0);
    theirs.write(Buffer.from("goodbye"));
    theirs.destroy();
    ours.write(sequence(0, 1024 * 1024));
    await Promise.all([here.over(), there.closed()]);
    equal(here.text, "goodbye");
  }
});
