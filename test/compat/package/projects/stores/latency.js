// Delays the traffic between nodes but not HTTP, so that a request can overtake replication.
import { TLSSocket } from "node:tls";

for (const name of ["_write", "_writev"]) {
  const write = TLSSocket.prototype[name];
  TLSSocket.prototype[name] = function (...input) {
    setTimeout(() => write.apply(this, input), 30);
  };
}
