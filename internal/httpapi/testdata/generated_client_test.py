"""Runs a purchase through the client that openapi-python-client generates; see scripts/generators."""

import os

from generated import AuthenticatedClient
from generated.api.default import (
    change_reservation,
    create_reservation,
    delete_reservation,
    get_readiness,
    get_reservation,
    get_semaphore,
    lookup_keys,
    renew_reservation,
    run_batch,
    wait_for_reservation,
)
from generated.models import (
    BatchOperation,
    BatchOperationOp,
    CartChange,
    KeyList,
    NewReservation,
    Renewal,
)

client = AuthenticatedClient(os.environ["TICKETING_URL"], os.environ["TICKETING_CLIENT_TOKEN"], raise_on_unexpected_status=True)

visit = create_reservation.sync("visit", client=client, body=NewReservation(semaphore="door"))
assert visit.state == "held", visit
cart = create_reservation.sync("cart", client=client, body=NewReservation(keys=["seat"], lease_seconds=600))
assert cart.expires_in_seconds > 300, cart
taken = create_reservation.sync("next", client=client, body=NewReservation(keys=["seat"]))
assert (taken.code, taken.keys) == ("unavailable", ["seat"]), taken
waiter = create_reservation.sync("next", client=client, body=NewReservation(keys=["seat"], queue=True), wait=0.01)
assert waiter.state == "waiting", waiter
assert lookup_keys.sync(client=client, body=KeyList(["seat"])).keys["seat"] == "held"
assert renew_reservation.sync("cart", client=client).token == cart.token
assert renew_reservation.sync("cart", client=client, body=Renewal(lease_seconds=1800)).expires_in_seconds > 600
assert change_reservation.sync("cart", client=client, body=CartChange(["seat", "other"])).keys == ["other", "seat"]
assert delete_reservation.sync_detailed("cart", client=client, serial=cart.serial).headers["Ticketing-Ended"] == "released"
assert get_reservation.sync("cart", client=client).ended == "released"
assert get_semaphore.sync("door", client=client).inside == 1
assert get_readiness.sync(client=client) == "ready\n"
assert int(wait_for_reservation.sync("next", client=client, serial=waiter.serial, wait=30).token) > int(cart.token)
deletions = [BatchOperation(op=BatchOperationOp.DELETE, id=name) for name in ("next", "visit")]
results = run_batch.sync(client=client, body=[BatchOperation(op=BatchOperationOp.READ, id="visit"), *deletions])
assert [result.status for result in results] == [200, 204, 204], results
