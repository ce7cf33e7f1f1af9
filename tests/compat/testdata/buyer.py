"""Uses a release's Python client, as buyer.go does."""

import os
import sys
import threading
import time

from ticketing_reservations import Client

LEASE_SECONDS = 600
VISIT_SECONDS = 0.05

with Client(os.environ["TICKETING_URL"], token=os.environ["TICKETING_CLIENT_TOKEN"], retry_for=120) as client:
    kept = client.create("kept-python", keys=["box-python"], lease=LEASE_SECONDS)
    token = kept.token

    reader = threading.Thread(target=sys.stdin.read, daemon=True)
    reader.start()
    while reader.is_alive():
        with (
            client.hold(semaphore="door", lease=LEASE_SECONDS) as permit,
            client.hold(keys=["seat-3", "seat-1"], queue=True, lease=LEASE_SECONDS) as cart,
        ):
            time.sleep(VISIT_SECONDS)
            print(permit.token, cart.token, flush=True)
            cart.renew()
    kept.renew()
    if kept.token != token:
        sys.exit("the kept cart has another token")
    kept.end()
