// Posts to each URL in its arguments, and prints the reply or the error's code.
import { httpFetch } from "../../../src/client/node/http-fetch.ts";

for (const url of process.argv.slice(2)) {
  const { signal } = new AbortController();
  const posted = httpFetch(url, { method: "POST", headers: {}, body: "", redirect: "manual", signal });
  console.log(await posted.then((response) => response.text()).catch(({ code }) => code));
}
