"""Uses the client that openapi-python-client has generated in the package `generated`. `.ci/clients` runs it.

    check.py URL
"""

import importlib
import json
import re
import sys
from pathlib import Path


def expect(found, wanted):
    assert found == wanted, f"expected {wanted!r}, found {found!r}"


def body(status, response):
    expect((response.status_code, response.content), (status, response.content))
    return response.parsed


# Each operation has a module, which is named after its id.
paths = json.loads(Path("openapi.json").read_text())["paths"]
operations = [re.sub(r"\W", "_", operation["operationId"]) for methods in paths.values() for operation in methods.values()]
modules = {file.stem: ".".join(file.with_suffix("").parts) for file in Path("generated/api").glob("*/*.py")}
expect([name for name in operations if name not in modules], [])
call = {name: importlib.import_module(modules[name]).sync_detailed for name in operations}

from generated import AuthenticatedClient, Client, models

credentials = models.PostLoginBody(username="ada", password="correct horse")
login = body(200, call["post_login"](client=Client(sys.argv[1]), body=credentials))
client = AuthenticatedClient(sys.argv[1], login.token, raise_on_unexpected_status=True)
notes = {"client": client, "database": "python", "collection": "notes"}

add = call["post_db_database_docs_collection"]
added = [body(201, add(**notes, body={"text": f"Note {number}", "color": "green"})) for number in range(5)]
ids = [note.id for note in added]

# The second replacement has a stale revision.
red = {"text": "Prune it", "color": "red"}
first = {**notes, "id": str(ids[0])}
read, replace = call["get_db_database_docs_collection_id"], call["put_db_database_docs_collection_id"]
tag = read(**first).headers["ETag"]
expect(body(200, replace(**first, body=red, if_match=tag)).rev[:2], "1-")
expect(body(412, replace(**first, body={"text": "Lost"}, if_match=tag)).type_, "urn:bonsaidb:document-conflict")
expect(body(200, read(**first)), red)

list_notes = call["get_db_database_docs_collection"]
pages = [body(200, list_notes(**notes, limit=2, desc=False))]
while pages[-1].after and len(pages) < 5:
    pages.append(body(200, list_notes(**notes, limit=2, desc=False, after=pages[-1].after)))
expect([[item.id for item in page.items] for page in pages], [ids[:2], ids[2:4], ids[4:]])
expect([item.doc for item in body(200, list_notes(**notes, where='color == "red"')).items], [red])
[hit] = body(200, list_notes(**notes, search="4 no", as_you_type=True, snippets=5)).items
expect([hit.score > 0, hit.snippets[0].text, hit.snippets[0].matches[0].start], [True, "Note 4", 0])

query = call["get_db_database_views_collection_view"]
expect([item.doc for item in body(200, query(**notes, view="by-color", key="red", docs=True)).items], [red])
groups = body(200, query(**notes, view="by-color", group=True))
expect([(group.key, group.value) for group in groups], [("green", 4), ("red", 1)])

page = body(200, list_notes(**notes, where='color == "green"', order="-text", fields="text", limit=1))
expect([item.fields for item in page.items], [{"text": "Note 4"}])
expect([(group.key["color"], group.value["count"]) for group in body(200, list_notes(**notes, group="color"))], [("green", 4), ("red", 1)])
expect(body(200, list_notes(**notes, where='text == "a"', explain=True)).suggestion, "#[index(text)]")
expect(body(400, list_notes(**notes, order="txt")).parameter, "order")
expect(body(200, call["patch_db_database_docs_collection"](**notes, where='color == "green"', limit=2, body={"color": "red"})).matched, 2)
for dry_run, left in [(True, 5), (False, 2)]:
    expect(body(200, call["delete_db_database_docs_collection"](**notes, where='color == "red"', dry_run=dry_run)).matched, 3)
    expect(body(200, list_notes(**notes, count=True)), left)

# `verify` is not the first of the names that a task can have.
task = client.get_httpx_client().post("/tasks", json={"name": "verify"}).raise_for_status().json()
expect([found.name for found in body(200, call["get_tasks"](client=client)) if found.id == task["id"]], ["verify"])

actions = {group.name: group.statements[0].actions for group in body(200, call["get_groups"](client=client))}
expect(actions, {"administrators": "all", "readers": ["Database.Document.Get"]})

print(f"the Python client has all {len(operations)} operations, and works")
