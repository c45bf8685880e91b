"""Counts each tenant's usage, and writes an invoice at the end of the month. In this folder:

waxwing init && waxwing dev --database
python -m django runserver --settings meter
waxwing state send meter:acme used '{"units": 3}'
"""

from datetime import timedelta

from django.urls import path

from waxwing_client.django import handler, job
from waxwing_client.state import Refused, StateTopic, backend_event, timer

DEBUG, ROOT_URLCONF, SECRET_KEY = True, __name__, "for this example only"
UNITS_MAX, CENTS_PER_UNIT = 1000, 2


class Meter(StateTopic, pattern="meter:*"):
    units: int = 0  # annotated names are the state

    @backend_event  # no page can send it
    def used(self, units: int) -> dict[str, int]:
        if units < 1:
            raise Refused("bad_units", "send 1 unit or more")
        if self.units + units > UNITS_MAX:
            raise Refused("over_quota", f"only {UNITS_MAX - self.units} units are left this month")
        if self.units == 0:  # the first use in this month
            first = self.now.replace(day=1, hour=0, minute=0, second=0, microsecond=0)
            next_first = (first + timedelta(days=31)).replace(day=1)
            self.set_timer("month_ended", {"month": f"{first:%Y-%m}"}, run_at=next_first)
        self.units += units
        self.publish("usage", {"units": self.units})
        return {"left": UNITS_MAX - self.units}

    @timer
    def month_ended(self, month: str) -> None:
        # The job and the empty meter commit together, so each unit is on one invoice.
        tenant = self.topic.removeprefix("meter:")
        self.enqueue("billing", "invoice", {"tenant": tenant, "month": month, "units": self.units})
        self.delete_state()


@job(queue="billing")
def invoice(tenant: str, month: str, units: int) -> None:
    # A job can run twice. Give your payment provider the tenant and the month as idempotency key.
    print(f"{tenant} owes {units * CENTS_PER_UNIT} cents for {month}", flush=True)


urlpatterns = [path("waxwing", handler())]
