"""Chooses the gateway for the next attempt."""

import random

from ._gateway import Gateway
from ._time import monotonic


class Routes:
    def __init__(self, gateways: list[Gateway]) -> None:
        self.gateways = random.sample(gateways, len(gateways))
        self.history: str | None = None
        """From the latest answer, or `None` if no gateway has served this client."""

    def move_on(self, failed: Gateway) -> None:
        gateways = self.gateways
        if gateways[0] is failed:
            self.gateways = [*gateways[1:], failed]

    def next_gateway(self) -> Gateway:
        now = monotonic()
        return min(self.gateways, key=lambda gateway: max(now, gateway.paused_until))
