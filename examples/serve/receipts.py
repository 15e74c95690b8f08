# A worker for the queue of checkout.ts, with only the standard library. Each job must finish within the lease of 15 seconds.
import http.client, json, os, sys, time, urllib.error, urllib.request, uuid

URLS = os.environ["SHOP_URLS"].split(",")
HEADERS = {"authorization": "Bearer " + os.environ["SHOP_TOKEN"], "content-type": "application/json"}


def call(*parts, **fields):
    """Sends the same request to one gateway after another, until it has a result. Returns None if the job's lease is lost."""
    body = json.dumps({**fields, "calls": [parts]}).encode()
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        try:
            with urllib.request.urlopen(urllib.request.Request(URLS[0], body, HEADERS), timeout=8) as reply:
                [answer] = json.load(reply)["answers"]
            code = answer.get("error", {}).get("code")
            if code in (None, "lease-lost"):
                return answer.get("result")
            if code not in ("group-offline", "outcome-unknown", "overloaded"):
                raise RuntimeError(answer["error"]["message"])
        except urllib.error.HTTPError as error:
            if error.code < 500:
                sys.exit(f"status {error.code}: {error.read().decode()}")
        except (OSError, http.client.HTTPException):
            pass
        URLS.append(URLS.pop(0))
        time.sleep(0.2)
    raise TimeoutError("no gateway answered")


worker = str(uuid.uuid4())
while True:
    for job in call("receipts", "take", {"worker": worker, "waitMs": 5000})["jobs"]:
        try:
            print("receipt for", job["value"]["email"], flush=True)
            # The job ends and the counter grows in one transaction. The session makes a resend safe.
            writes = [["sent", "increment", job["value"]["item"]]]
            call("receipts", "finish", job["lease"], {"writes": writes}, session=str(uuid.uuid4()), seq=1)
        except Exception as error:
            call("receipts", "fail", job["lease"], {"message": repr(error)})
