#!/usr/bin/env python3
"""Writes made-up data for the tracker, as JSON lines for `import`: generate.py FOLDER [ISSUES]"""

import json
import random
import sys
import uuid
from datetime import datetime, timedelta, timezone
from pathlib import Path

PRODUCTS = "Billing Search Mobile Checkout Reports Storage Messaging Maps Calendar Identity".split()
AREAS = "Web Platform Support Design Quality".split()
FIRST_NAMES = "ada ben cleo dev emil farah gus hana ivo june kofi lena mei nils omar pia quinn rosa sam tara".split()
LAST_NAMES = "adams berg costa diaz evans fischer gupta haddad ito jones".split()
PARTS = "Export,Login form,Invoice,Dashboard,Date picker,Upload,Sidebar,Preview,Notification,Settings page".split(",")
FAULTS = "crashes,is slow,shows stale data,loses changes,times out,is cut off,flickers,ignores the locale".split(",")
CAUSES = "on Safari,after a restart,with large files,in dark mode,when offline,for new accounts,at midnight".split(",")
REMARKS = [
    "It began with the last release.",
    "Two customers have reported it this week.",
    "Clearing the cache helps for a while.",
    "I can reproduce it on staging, but not locally.",
    "The log shows a timeout from the payment provider.",
    "We need a regression test for this.",
    "A fix is ready for review.",
]
START = datetime(2024, 1, 1, tzinfo=timezone.utc)


def uuid_v7(time):
    milliseconds = int(time.timestamp() * 1000)
    return str(uuid.UUID(int=milliseconds << 80 | 7 << 76 | random.getrandbits(12) << 64 | 2 << 62 | random.getrandbits(62)))


def generate(add, issues):
    names = [f"{first}.{last}" for last in LAST_NAMES for first in FIRST_NAMES]
    users = [add("profiles", 1001 + number, name=name) for number, name in enumerate(names)]
    teams = []
    for name in (f"{product} {area}" for product in PRODUCTS for area in AREAS):
        team, members = add("teams", uuid_v7(START), name=name), random.sample(users, 6)
        teams.append((team, members))
        for user in members:
            add("members", uuid_v7(START), user=user, team=team, role="Owner" if user == members[0] else "Member")
    for number in range(issues):
        team, members = random.choice(teams)
        created = START + timedelta(minutes=5 * number)
        issue = add(
            "issues",
            uuid_v7(created),
            title=" ".join(map(random.choice, [PARTS, FAULTS, CAUSES])),
            body=" ".join(random.sample(REMARKS, 3)),
            status=random.choice(["Open", "Open", "Started", "Closed", "Closed"]),
            team=team,
            author=random.choice(members),
            created=created.isoformat(),
        )
        if number % 10 == 0:
            later = created + timedelta(hours=1)
            add("comments", uuid_v7(later), text=random.choice(REMARKS), issue=issue, team=team, author=random.choice(members))


def main(folder, issues=200_000):
    Path(folder).mkdir(exist_ok=True)
    files = {name: open(Path(folder, f"{name}.jsonl"), "w") for name in ["profiles", "teams", "members", "issues", "comments"]}

    def add(collection, key, **document):
        print(json.dumps({"id": key, "doc": document}), file=files[collection])
        return key

    random.seed(1)
    generate(add, int(issues))
    for file in files.values():
        file.close()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
