"""Finds the way to a gateway: through a proxy or directly, and to an address that works."""

import os
import selectors
import socket
import urllib.request
from collections import deque
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from urllib.parse import SplitResult, urlsplit

from ._errors import log
from ._time import monotonic

# The next address is tried after this time without a connection, as in RFC 8305.
_HEAD_START = 0.25


def find_proxy(url: SplitResult) -> SplitResult | None:
    """Reads `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy` as `requests` does."""
    proxies = urllib.request.getproxies()
    text = proxies.get(url.scheme) or proxies.get("all")
    if not text or _is_exempt(url):
        return None
    proxy = urlsplit(text if "://" in text else f"http://{text}")
    if proxy.scheme == "http" and proxy.hostname:
        return proxy
    if proxies.get(url.scheme):
        raise ValueError(f"`{url.scheme}_proxy` must be an http:// URL: change it, or set `no_proxy`")
    # It often names a SOCKS proxy for other programs, so it is not an error.
    log.warning("connecting to %s directly, because `all_proxy` is not an http:// URL", url.netloc)
    return None


def _is_exempt(url: SplitResult) -> bool:
    host = url.hostname or ""
    for entry in (os.environ.get("no_proxy") or os.environ.get("NO_PROXY", "")).replace(" ", "").split(","):
        with suppress(ValueError):
            if IPv4Address(host) in IPv4Network(entry, strict=False):
                return True
        if entry and any(f".{name}".endswith(f".{entry.lstrip('.')}") for name in (host, f"{host}:{url.port}")):
            return True
    return any(urllib.request.proxy_bypass(name) for name in (host, url.netloc))


def open_socket(address: tuple[str, int], timeout: float, _source: object = None) -> socket.socket:
    """Replaces `socket.create_connection`, which spends the whole timeout on an address that drops packets."""
    deadline = monotonic() + timeout
    untried = deque(socket.getaddrinfo(*address, type=socket.SOCK_STREAM))
    failure = OSError(f"{address[0]} has no address")
    opened: list[socket.socket] = []
    try:
        with selectors.DefaultSelector() as connecting:
            while untried or connecting.get_map():
                if (left := deadline - monotonic()) <= 0:
                    raise TimeoutError("timed out")
                try:
                    if untried:
                        family, kind, protocol, _, target = untried.popleft()
                        opened.append(socket.socket(family, kind, protocol))
                        opened[-1].setblocking(False)
                        with suppress(BlockingIOError):
                            opened[-1].connect(target)
                        connecting.register(opened[-1], selectors.EVENT_WRITE, opened[-1])
                    for key, _events in connecting.select(min(left, _HEAD_START) if untried else left):
                        candidate: socket.socket = connecting.unregister(key.fileobj).data
                        if code := candidate.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                            raise OSError(code, os.strerror(code))
                        candidate.settimeout(timeout)
                        opened.remove(candidate)
                        return candidate
                except OSError as error:
                    failure = error
        raise failure
    finally:
        for unused in opened:
            unused.close()
