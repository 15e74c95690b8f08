// An application that does nothing for pm2: it listens before it is ready, and handles no signal.
import { createServer } from "node:http";
import { defineMap, Network } from "mosaik";

const network = await Network.fromEnv("careless");
const web = network.collections.join("web", { expect: 3 });
const notes = web.collection(defineMap("notes"));

createServer(async ({ method, url }, response) => {
  try {
    if (method === "PUT") await notes.set(url, { id: url.split("/").at(-1) });
    else await web.sync();
    response.end(JSON.stringify(url === "/notes" ? [...notes.values()] : { worker: process.pid }));
  } catch (error) {
    response.writeHead(503).end(`${error}`);
  }
}).listen(Number(process.env.PORT), "127.0.0.1");
