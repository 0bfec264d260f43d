#!/usr/bin/env python3
"""Lists the documents of a BonsaiDb backup as JSON, one on each line.

usage: read_backup.py FOLDER [NUMBER]

FOLDER has a full backup, or unencrypted incremental ones, of which NUMBER selects one (default: the last).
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


def key(raw, layout, is_full):
    """Decodes an id (section 5; section 8 for a full backup). Rarer types, such as times, stay bytes."""
    ((kind, inner),) = layout.items() if isinstance(layout, dict) else [(layout, None)]
    kind, number, bits = inner if kind == "Basic" else kind, int.from_bytes(raw, "big"), 8 * len(raw)
    if kind in ("String", "Lowercase"):
        return raw.decode()
    if re.fullmatch(r"U\d+", kind):
        return number
    if re.fullmatch(r"I\d+", kind):
        return int.from_bytes(raw, "big", signed=True) if is_full else number - 2 ** (bits - 1)
    if kind in ("Unsigned", "Usize"):
        return number % 2 ** (bits - 4)
    if kind in ("Signed", "Isize"):
        return number % 2 ** (bits - 5) - (raw[0] < 128) * 2 ** (bits - 5)
    if kind == "Uuid":
        return str(uuid.UUID(bytes=raw))
    if kind == "Option":
        return key(raw[1:], inner, is_full) if raw[0] else None
    if kind != "Composite":
        return {"$bytes": raw.hex()}
    values, lengths = [], Input(raw[::-1])
    for field in inner:
        if (length := field["length"]) is not None:
            length = 1 if is_full and "Option" in field["layout"] and raw[0] == 0 else length
            part, raw = raw[:length], raw[length:]
        elif is_full:
            length = lengths.varint()
            part, raw = raw[:length].replace(b"\0\0", b"\0"), raw[length + 1 :]
        else:
            part, raw = raw.split(b"\0", 1)
            part = re.sub(b"\1(.)", lambda escape: bytes([escape[1][0] - 1]), part)
        values.append(key(part, field["layout"], is_full))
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


def incremental(folder, number=None):
    def load(name):
        raw = (folder / "objects" / name).read_bytes()
        require(raw[:9] in (b"BonsaiBk\0", b"BonsaiBk\1"), f"object {name} is encrypted, or of a later version")
        content = lz4(Input(raw[17:])) if raw[8] else raw[9:]
        require(hashlib.sha256(content).hexdigest() == name, f"object {name} has changed")
        return content

    def rows(run):
        for name in re.findall(".{64}", load(run["list"]).hex()):
            yield from changes(load(name))

    number = int(number or max(int(name) for name in entries(folder / "backups") if name.isdigit()))
    for database in json.loads(load((folder / "backups" / f"{number:06}").read_text()))["databases"]:
        newest_first = heapq.merge(*map(rows, reversed(database["runs"])), key=lambda row: row[0])
        for (container, id), versions in itertools.groupby(newest_first, key=lambda row: row[0]):
            layout, value = database["collections"].get(container.decode()), next(versions)[1]
            if layout and value is not None:
                value = Input(value)
                require(database.get("has_revisions"), "unknown format")
                value.varint()
                yield database["name"], container.decode(), key(id, layout, False), value.read()


def is_macos_metadata(path):
    magic = b"\0\0\0\1Bud1" if path.name == ".DS_Store" else path.name.startswith("._") and b"\0\5\x16\7"
    return magic and path.read_bytes().startswith(magic)


def entries(folder, *names):
    """Returns the paths in a subfolder by their unescaped names. An escaped path wins over an unescaped one."""
    found = {}
    for path in sorted(folder.iterdir() if folder.is_dir() else [], key=lambda path: path.name.startswith("$$")):
        name = path.name
        if re.fullmatch(r"\$\$long-\w{64}", name):
            name = path.with_name(name + "-name").read_bytes().decode()
        elif re.fullmatch(r"\$\$[0-9a-f]*", name):
            name = bytes.fromhex(name[2:]).decode()
        elif name.startswith("$$") or is_macos_metadata(path):
            continue
        found.update({name: path} if not names else entries(path, *names[1:]) if name == names[0] else {})
    return found


def full_id(name, layout):
    """Decodes the name of a document's object. Without a layout, the name is all that is known."""
    if not layout:
        return {"$name": name}
    zeros, is_hex, digits = name.partition("$")
    raw = bytes(int(zeros or "0", 16)) + bytes.fromhex("0" * (len(digits) % 2) + digits) if is_hex else name.encode()
    return key(raw, layout, True)


def full(root):
    def load(objects, name, checksum):
        require(name in objects, f"object {name} is missing")
        raw = objects[name].read_bytes()
        require(hashlib.sha256(raw).digest().startswith(checksum), f"{objects[name]} has changed")
        return raw

    listed = root / "khonsulabs.bonsaidb-admin/_admin/_backup/databases"
    found = (f"{schema}/{name}" for schema in entries(root) if "." in schema for name in entries(root, schema))
    lines = listed.read_text().splitlines() if listed.exists() else list(found)
    require(any("/" in line for line in lines), "there is no finished backup")
    require(not listed.exists() or lines[0] == "format 2" and "end" in lines, "unknown format")
    prefix = "_next-" if "staged" in lines else ""
    inventories = dict(line.split()[1:] for line in lines if line.startswith("inventory "))
    for schema, database in (line.split("/") for line in lines if "/" in line):
        state, expected, layouts, has_others = entries(root, schema, database, prefix + "_state"), {}, {}, True
        require(listed.exists() or "inventory" not in state, f"{listed} is missing")
        if database in inventories:
            inventory = load(state, "inventory", bytes.fromhex(inventories[database]))
            for (container, name), checksum in changes(inventory[1:]):
                expected.setdefault(container.decode(), {})[name.decode()] = checksum
            layouts, has_others = json.loads(load(state, "layouts", expected["_state"]["layouts"])), inventory[0]
        stored = {name.removeprefix("_next-") for name in entries(root, schema, database) if "." in name}
        for collection in sorted(layouts or stored):
            objects = entries(root, schema, database, prefix + collection)
            others = dict.fromkeys(sorted(objects) if has_others else [], b"")
            for name, checksum in (others | expected.get(collection, {})).items():
                yield database, collection, full_id(name, layouts.get(collection)), load(objects, name, checksum)


def main(folder, *number):
    series = Path(folder, "bonsaidb.backups", "series")
    for database, collection, id, raw in incremental(series, *number) if number or series.exists() else full(Path(folder)):
        version, raw = (int.from_bytes(raw[4:6], "little"), raw[6:]) if raw.startswith(b"\xffver") else (1, raw)
        database = re.sub(r"(?<=.)_\d+of\d+$", "", database)  # a shard
        print(json.dumps(dict(database=database, collection=collection, id=id, version=version, contents=contents(raw))))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else sys.exit(__doc__)
    except (OSError, ValueError) as error:
        sys.exit(f"{sys.argv[1]}: {error}")
