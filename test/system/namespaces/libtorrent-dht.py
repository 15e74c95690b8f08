# Runs a DHT of libtorrent sessions at ADDRESS, on ports from 6881, and prints a line when they know each other. Run it only in a namespace.
import sys
import time

import libtorrent

address, count = sys.argv[1], int(sys.argv[2])
ports = range(6881, 6881 + count)
sessions = [
    libtorrent.session({
        "listen_interfaces": f"{address}:{port}",
        "enable_dht": True,
        "dht_bootstrap_nodes": "",
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        "dht_enforce_node_id": "--enforce-ids" in sys.argv,
        # All sessions share one private address.
        "dht_restrict_routing_ips": False,
        "dht_restrict_search_ips": False,
        "dht_ignore_dark_internet": False,
        "dht_prefer_verified_node_ids": False,
    })
    for port in ports
]


def known_nodes(session):
    session.post_dht_stats()
    while True:
        session.wait_for_alert(1000)
        for alert in session.pop_alerts():
            if isinstance(alert, libtorrent.dht_stats_alert):
                return sum(bucket["num_nodes"] for bucket in alert.routing_table)


for session, own in zip(sessions, ports):
    while known_nodes(session) < count - 1:
        for port in ports:
            if port != own:
                session.add_dht_node((address, port))
        time.sleep(0.05)
while not all(session.is_dht_running() for session in sessions):
    time.sleep(0.05)
print("ready", flush=True)
sys.stdin.read()
