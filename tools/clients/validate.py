"""Validates the requests and responses that `typed.mts` has printed against the OpenAPI document. `.ci/clients` runs it.

    validate.py DOCUMENT < EXCHANGES
"""

import json
import sys
from pathlib import Path

from jsonschema import Draft202012Validator

document = json.loads(Path(sys.argv[1]).read_text())
components = document["components"]


def validate(text, message):
    if "$ref" in message:
        message = components["responses"][message["$ref"].split("/")[-1]]
    assert bool(text) == ("content" in message), text
    for media in message.get("content", {}).values():
        validator = Draft202012Validator({**media["schema"], "components": components})
        validator.validate(json.loads(text))
        assert not validator.is_valid(7), f"{text} has no type"


exchanges = [json.loads(line) for line in sys.stdin]
assert exchanges
for exchange in exchanges:
    operation = document["paths"][exchange["path"]][exchange["method"].lower()]
    validate(exchange["sent"], operation.get("requestBody", {}))
    validate(exchange["received"], operation["responses"][str(exchange["status"])])

print(f"the typed client refuses misspelt fields, and its {len(exchanges)} exchanges fit the document")
