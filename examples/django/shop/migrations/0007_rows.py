"""Gives each seat a place in the hall, and each order the ID of its cart.

The places come from the names: gala-B12 is number 12 in the row after gala-A. Correct them if your hall differs.
"""

import re

from django.apps.registry import Apps
from django.db import migrations, models


def place_of(name: str) -> tuple[str, int]:
    parts = re.fullmatch(r"(.*?)([0-9]{1,9})", name)
    return (parts[1], int(parts[2])) if parts else (name, 0)


def place_seats(apps: Apps, _editor: object) -> None:
    stock = apps.get_model("shop", "Seat").objects
    seats = list(stock.all())
    rows = sorted({place_of(seat.name)[0] for seat in seats}, key=lambda row: (len(row), row))  # Z precedes AA
    indexes = {row: index for index, row in enumerate(rows)}
    for seat in seats:
        row, seat.number = place_of(seat.name)
        seat.row_index = indexes[row]
    stock.bulk_update(seats, ["row_index", "number"], batch_size=1000)


class Migration(migrations.Migration):
    dependencies = (("shop", "0006_ticket"),)
    operations = (
        migrations.AddField("order", "cart", models.CharField(max_length=128, default="", db_default="")),
        migrations.AddField("seat", "row_index", models.IntegerField(default=0), preserve_default=False),
        migrations.AddField("seat", "number", models.IntegerField(default=0), preserve_default=False),
        migrations.RunPython(place_seats, migrations.RunPython.noop),
    )
