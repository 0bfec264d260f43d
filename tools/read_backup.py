#!/usr/bin/env python3
"""Lists the documents of a BonsaiDb backup as JSON, one on each line.

usage: read_backup.py FOLDER [NUMBER]

FOLDER has unencrypted backups, of which NUMBER selects one (default: the last), or a backup of BonsaiDb 0.5.
This program follows docs/internals/format.md, and needs only Python's standard library.
"""
import hashlib, heapq, io, itertools, json, math, re, struct, sys, uuid
from pathlib import Path


def require(condition, problem):
    if not condition:
        raise ValueError(problem)


class Input(io.BytesIO):
    def take(self, length):
        data = self.read(length)
        require(len(data) == length, "the data ends too early")
        return data

    def has_more(self):
        return self.tell() < len(self.getvalue())

    def varint(self):
        byte = self.take(1)[0]
        return byte if byte < 128 else byte - 128 | self.varint() << 7


END = object()  # of a map without a length


def pot(data, symbols):
    """Reads one value (section 3)."""
    start, first, value = data.tell(), data.take(1)[0], lambda: pot(data, symbols)
    kind, argument = first >> 5, first & 15 | (data.varint() << 4 if first & 16 else 0)
    mark = data.tell() - start - 1 - (argument.bit_length() + 2) // 7 - (start == 4)
    if (kind, argument) == (0, 4):
        name, raw = value(), data.getvalue()
        is_bare = raw[3] == 0 and (not data.has_more() or raw[data.tell()] >> 5 == 6 or raw[data.tell()] == 6)
        return name if is_bare else {name: value()}
    if kind == 5 or (kind, argument) == (0, 5):
        keys = (value() for _ in range(argument)) if kind == 5 else iter(value, END)
        pairs = [(key, value()) for key in keys]
        return dict(pairs) if all(isinstance(key, str) for key, _ in pairs) else {"$map": pairs}
    if kind == 0:
        special = {0: None, 1: None, 2: False, 3: True, 6: END}[argument]
        for _ in range(mark):
            special = {"$some": special}
        return special
    if kind in (1, 2):
        number = int.from_bytes(data.take(argument + 1), "little", signed=kind == 1)
        return chr(number) if mark == 1 else number if -(2**63) <= number < 2**64 else {"$number": str(number)}
    if kind == 3:
        (number,) = struct.unpack({1: "<e", 3: "<f", 7: "<d"}[argument], data.take(argument + 1))
        return number if math.isfinite(number) else {"$number": str(number).replace("nan", "NaN")}
    if kind == 4:
        return [value() for _ in range(argument)]
    if kind == 6 and argument % 2 == 0:
        symbols.append(data.take(argument // 2).decode())
        return symbols[-1]
    if kind == 6:
        return symbols[argument // 2]
    raw = data.take(argument)
    return {"$bytes": raw.hex()} if mark == 1 or raw.decode(errors="ignore").encode() != raw else raw.decode()


def contents(raw):
    """Decodes a document. Other formats, and Pot of version 0 that only its type explains, stay bytes."""
    data = Input(raw)
    try:
        require(data.take(4) in (b"Pot\0", b"Pot\1"), "not Pot")
        value = pot(data, [])
        require(not data.has_more(), "not Pot")
        return value
    except (ValueError, LookupError, TypeError):
        return {"$bytes": raw.hex()}


def key(raw, layout):
    """Decodes an id (section 5). Rarer types, such as times, stay bytes."""
    ((kind, inner),) = layout.items() if isinstance(layout, dict) else [(layout, None)]
    kind, number, bits = inner if kind == "Basic" else kind, int.from_bytes(raw, "big"), 8 * len(raw)
    if kind in ("String", "Lowercase"):
        return raw.decode()
    if re.fullmatch(r"U\d+", kind):
        return number
    if re.fullmatch(r"I\d+", kind):
        return number - 2 ** (bits - 1)
    if kind in ("Unsigned", "Usize"):
        return number % 2 ** (bits - 4)
    if kind in ("Signed", "Isize"):
        return number % 2 ** (bits - 5) - (raw[0] < 128) * 2 ** (bits - 5)
    if kind == "Uuid":
        return str(uuid.UUID(bytes=raw))
    if kind == "Option":
        return key(raw[1:], inner) if raw[0] else None
    if kind != "Composite":
        return {"$bytes": raw.hex()}
    values = []
    for field in inner:
        if (length := field["length"]) is not None:
            part, raw = raw[:length], raw[length:]
        else:
            part, raw = raw.split(b"\0", 1)
            part = re.sub(b"\1(.)", lambda escape: bytes([escape[1][0] - 1]), part)
        values.append(key(part, field["layout"]))
    names = [field["name"] for field in inner]
    return dict(zip(names, values)) if all(names) else values


def changes(raw):
    """Yields (container, name) and the value, or None, of each change (section 3)."""
    data, name = Input(raw), b""
    while data.has_more():
        name = name[: data.varint()] + data.take(data.varint())
        length = data.varint()
        yield tuple(name.split(b"\0", 1)), data.take(length - 1) if length else None


def lz4(data):
    def length(number):
        more = 255 if number == 15 else 0
        while more == 255:
            number += (more := data.take(1)[0])
        return number

    out = bytearray()
    while True:
        token = data.take(1)[0]
        out += data.take(length(token >> 4))
        if not data.has_more():
            return bytes(out)
        offset, count = int.from_bytes(data.take(2), "little"), length(token & 15) + 4
        out += bytes(itertools.islice(itertools.cycle(out[len(out) - offset : len(out) - offset + count]), count))


def repository(folder, number=None):
    def load(name):
        require((folder / "objects" / name).exists(), f"object {name} is missing")
        raw = (folder / "objects" / name).read_bytes()
        require(raw[:9] in (b"BonsaiBk\0", b"BonsaiBk\1"), f"object {name} is encrypted, or of a later version")
        content = lz4(Input(raw[17:])) if raw[8] else raw[9:]
        require(hashlib.sha256(content).hexdigest() == name, f"object {name} has changed")
        return content

    def rows(run):
        for name in re.findall(".{64}", load(run["list"]).hex()):
            yield from changes(load(name))

    number = int(number or max(int(path.name) for path in (folder / "backups").iterdir() if path.name.isdigit()))
    for database in json.loads(load((folder / "backups" / f"{number:06}").read_text()))["databases"]:
        newest_first = heapq.merge(*map(rows, reversed(database["runs"])), key=lambda row: row[0])
        for (container, id), versions in itertools.groupby(newest_first, key=lambda row: row[0]):
            layout, value = database["collections"].get(container.decode()), next(versions)[1]
            if layout and value is not None:
                value = Input(value)
                require(database.get("has_headers") or database.get("has_revisions"), "unknown format")
                value.varint()
                contents = value.read()
                if contents.startswith(bytes.fromhex("f71c9b52e40da638c17f65d3")):  # A payer follows.
                    contents = contents[20:]
                yield database["name"], container.decode(), key(id, layout), contents


def is_macos_metadata(path):
    magic = b"\0\0\0\1Bud1" if path.name == ".DS_Store" else path.name.startswith("._") and b"\0\5\x16\7"
    return magic and path.read_bytes().startswith(magic)


def v05(root):
    """Such a backup does not record the types of ids, so the name of a file is all that is known."""
    require(not (root / "khonsulabs.bonsaidb-admin/_admin/_backup").exists(), "unknown format")
    paths = [path for path in sorted(root.glob("*.*/*/*.*/*")) if not is_macos_metadata(path)]
    require(paths, "there is no backup")
    for path in paths:
        yield path.parts[-3], path.parts[-2], {"$name": path.name}, path.read_bytes()


def main(folder, *number):
    series = Path(folder, "bonsaidb.backups", "series")
    for database, collection, id, raw in repository(series, *number) if number or series.exists() else v05(Path(folder)):
        version, raw = (int.from_bytes(raw[4:6], "little"), raw[6:]) if raw.startswith(b"\xffver") else (1, raw)
        database = re.sub(r"(?<=.)_\d+of\d+$", "", database)  # a shard
        print(json.dumps(dict(database=database, collection=collection, id=id, version=version, contents=contents(raw))))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else sys.exit(__doc__)
    except (OSError, ValueError) as error:
        sys.exit(f"{sys.argv[1]}: {error}")
