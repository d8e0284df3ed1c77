#!/usr/bin/env python3
"""An independent reader of a Graven vault, written from format.md alone ("§" names its sections).

Usage: python3 docs/reader.py [--vkey KEY|@FILE]... VAULT-FOLDER...

It replays log/ and blocks/, compares the log with the signed checkpoint, and prints the size, the root and the state
root of each vault. The signature must be by a key of --vkey, or else of the variable GRAVEN_LOG_KEY, or else by a
key that the log names. On standard error it says what it did not check.

Exit codes: 0 genuine, 1 changed or damaged, 2 wrong use, 4 cannot tell.
"""
import base64, datetime, hashlib, json, os, re, sys

KINDS = "genesis/1 tx/1 commit/1 block/1 segment/1 snapshot/1 authority/1 policy/1 witness/1".split()
DOCUMENTS = {"authority": (1, 2), "policy": (1, 2, 3, 4), "witness": (1,)}     # §3, §47, §51: the known versions
RULES = {                               # the features that name no kind of record, and what this reader leaves out of each
    "append-only/1": "the rule of append-only tables",  # §19.5
    "authorship/1": "the rule of required reasons",     # §19.5
    "retention/1": "the rules of retention",            # §26, §28.1
    "locks/1": "the rules of locks",                    # §38
    "protection/1": "the rules of bindings and approvals",      # §44
    "write-off/1": "the rules of write-offs",           # §49
    "prune/1": "the rules of pruning",                  # §52
    "prune/2": "the rules of pruning",
    "retention/2": "the rules of destroyed versions, reopenings and own dates",  # §56
    "retention/3": "the rules of destroyed versions, reopenings and own dates",  # §57
    "closed/1": "the rules of closed vaults",           # §51
    "timestamps/1": "time stamps and anchors",          # §29, §30
}
UNCHECKED = ["cosignatures and the signatures in records", "conditions", "the order of fields and artifacts", "where log files end",
             "chunk lists", "what values mean", "derived files"]
FRAME = re.compile(rb'\{"v":(0|[1-9]\d{0,15}),"kind":"([a-z][a-z0-9-]{0,31})","seq":(0|[1-9]\d{0,15}),'
                   rb'"time":"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9})Z"(,.*)?\}', re.S)
ESCAPED = re.compile('["\\\\\x00-\x1f\x7f-\x9f]')
BAD = (ValueError, KeyError, TypeError, AttributeError, IndexError, RecursionError)     # what bad input may raise

class CannotTell(Exception):
    """The vault may be intact, but this reader cannot show that."""

def check(ok, what):
    if not ok:
        raise ValueError(what)
def sha(data):
    return hashlib.sha256(data).digest()
def b64(data):
    return base64.b64encode(data).decode()

def canonical(value):                   # §2: the one encoding of a JSON value
    if type(value) is str:
        return '"' + ESCAPED.sub(lambda m: "\\u%04x" % ord(m[0]), value) + '"'
    if type(value) is int and 0 <= value < 2**53:
        return str(value)
    if value is True:
        return "true"
    if type(value) is list:
        return "[" + ",".join(canonical(v) for v in value) + "]"
    check(type(value) is dict, "a value that no record has")
    return "{" + ",".join(canonical(k) + ":" + canonical(v) for k, v in value.items()) + "}"

def parse(line):
    value = json.loads(line.decode())
    check(canonical(value).encode() == line, "not the canonical encoding")
    return value

P, ORDER = 2**255 - 19, 2**252 + 27742317777372353535851937790883648493        # Ed25519, RFC 8032 §5.1
D = -121665 * pow(121666, P - 2, P) % P

def point(encoded):                     # RFC 8032 §5.1.3; in projective coordinates (x, y, z)
    y, is_odd = int.from_bytes(encoded, "little") & (2**255 - 1), encoded[31] >> 7
    square = (y * y - 1) * pow(D * y * y + 1, P - 2, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    check(y < P and x * x % P == square and (x or not is_odd), "a key is not a point of Ed25519")
    return (x if x & 1 == is_odd else P - x), y, 1

def add(p, q):                          # the addition law of the twisted Edwards curve, without divisions
    xx, yy, zz = p[0] * q[0] % P, p[1] * q[1] % P, p[2] * q[2] % P
    plus, minus = (zz * zz + D * xx * yy) % P, (zz * zz - D * xx * yy) % P
    return zz * minus * (p[0] * q[1] + p[1] * q[0]) % P, zz * plus * (yy + xx) % P, plus * minus % P

def times(n, p):
    total = 0, 1, 1
    while n:
        total, p, n = add(total, p) if n & 1 else total, add(p, p), n >> 1
    return total

def is_signed(key, message, signature):     # §7: the encoding of [S]B - [k]A equals R
    base, (x, y, z) = point(b"\x58" + b"\x66" * 31), point(key)
    check(times(8, (x, y, z))[0] != 0, "a key has small order")
    r, s = signature[:32], int.from_bytes(signature[32:], "little")
    k = int.from_bytes(hashlib.sha512(r + key + message).digest(), "little") % ORDER
    x, y, z = add(times(s, base), times(k, (-x, y, z)))
    inverse = pow(z, P - 2, P)
    return len(signature) == 64 and s < ORDER and r == (y * inverse % P | (x * inverse % P & 1) << 255).to_bytes(32, "little")

def log_keys(texts):                    # §7: the public keys of type 1 among verifier keys, by name and key hash
    keys = {}
    for text in texts:
        name, key_hash, encoded = text.split("+", 2)
        key = base64.b64decode(encoded, validate=True)
        if key[:1] == b"\1" and len(key) == 33 and sha(name.encode() + b"\n" + key)[:4].hex() == key_hash:
            keys[name, bytes.fromhex(key_hash)] = key[1:]
    return keys

class Merkle:                           # §6: the RFC 6962 tree over lines, kept as the roots of its full subtrees
    def __init__(self, lines=()):
        self.size, self.full = 0, []
        for line in lines:
            self.append(line)

    def append(self, line):
        node, rest = sha(b"\0" + line), self.size
        while rest & 1:
            node, rest = sha(b"\1" + self.full.pop() + node), rest >> 1
        self.full.append(node)
        self.size += 1

    def root(self):
        node = self.full[-1] if self.full else sha(b"")
        for left in reversed(self.full[:-1]):
            node = sha(b"\1" + left + node)
        return b64(node)

class Leaf:                             # §9: the newest version of a key whose versions are at seqs
    def __init__(self, stored, op_line, seqs, live):
        numbers = b"".join(n.to_bytes(8, "big") for n in (seqs[-1], len(seqs), seqs[0]))     # seq, n, created
        key = len(stored).to_bytes(2, "big") + stored
        self.digest = sha(b"\x10" + key + sha(b"\0" + op_line) + numbers + bytes([live]))
        self.key, self.live, self.height = stored, live, 0

class Inner:                            # §9; key is the routing key; the hash waits until a commit asks for it
    def __init__(self, key, left, right):
        self.key, self.left, self.right, self.digest = key, left, right, None
        self.live, self.height = left.live + right.live, 1 + max(left.height, right.height)

def node_hash(node):
    if node.digest is None:
        sides = [node_hash(c) + c.live.to_bytes(8, "big") + bytes([c.height]) for c in (node.left, node.right)]
        node.digest = sha(b"\x11" + b"".join(sides) + len(node.key).to_bytes(2, "big") + node.key)
    return node.digest

def insert(tree, leaf):                 # §9: the tree with one leaf inserted or replaced
    if tree is None or tree.height == 0 and tree.key == leaf.key:
        return leaf
    if tree.height == 0:
        left, right = (tree, leaf) if tree.key < leaf.key else (leaf, tree)
        return Inner(next(right.key[:n] for n in range(1026) if right.key[:n] > left.key), left, right)
    if leaf.key < tree.key:
        return balanced(tree.key, insert(tree.left, leaf), tree.right)
    return balanced(tree.key, tree.left, insert(tree.right, leaf))

def balanced(key, left, right):         # §9: an inner node, rotated where its children's heights differ by 2
    if left.height == right.height + 2:
        inner = left.right
        if inner.height > left.left.height:
            left = Inner(inner.key, Inner(left.key, left.left, inner.left), inner.right)
        return Inner(left.key, left.left, Inner(key, left.right, right))
    if right.height == left.height + 2:
        inner = right.left
        if inner.height > right.right.height:
            right = Inner(inner.key, inner.left, Inner(right.key, inner.right, right.right))
        return Inner(right.key, Inner(key, left, right.left), right.right)
    return Inner(key, left, right)

JUMP = [0, 0]
def jump(n):                            # §2.2: j(n)
    while len(JUMP) <= n:
        p, j = len(JUMP) - 1, JUMP[-1]
        JUMP.append(JUMP[j] if p - j == j - JUMP[j] else p)
    return JUMP[n]

def stored_key(op):                     # §2.2: the space byte and the key
    key = op["key"].encode() if "key" in op else base64.b64decode(op["key64"])
    check(1 <= len(key) <= 1024 and ("key" in op or b64(key) == op["key64"]) and op.get("space") != "6b", "key or space")
    return bytes.fromhex(op.get("space", "6b")) + key

def read_log(folder, is_clean):         # §4: all lines, in the order of the files
    lines = []
    for name in sorted(n for n in os.listdir(folder + "/log") if not n.startswith(".") and n != "current"):
        check(name == "log-%016x.jsonl" % len(lines), "log/%s: does not begin at record %d" % (name, len(lines)))
        data = open(folder + "/log/" + name, "rb").read()
        check(data.endswith(b"\n") or not data or not is_clean, "log/%s: the last line has no end" % name)
        lines += data.split(b"\n")[:-1]
    return lines

def is_bookkeeping(ops, features, records_reads):       # may the actor "" write these ops unsigned, whatever the policy says?
    writes = [(op["op"], op.get("key", "") if op.get("space") == "00" else "") for op in ops]
    def only(pattern):
        return all(re.fullmatch(pattern, "%s %s" % write, re.S) for write in writes)
    return (records_reads and len(ops) == 1 and only("put (reads|apart)")                       # §3
            or "closed/1" in features and len(ops) == 1 and only("put vault-end/closed/.*")     # §51.1
            or "retention/1" in features and only("put retention/((key|subject|table)/.*|clock/jump)|(put|delete) retention/clock/behind")  # §26.1, §44
            or "timestamps/1" in features and only("put timestamp/(?!(settings|anchoring)$).*")                     # §29
            or "timestamps/1" in features and only("put retention/clock/confirmed|delete retention/clock/jump"))

class Vault:
    def __init__(self, folder, trusted):
        self.folder, self.id, self.time, self.tree = folder, None, "", Merkle()
        self.commit, self.commit_hash, self.numbers = {"height": -1, "epoch": 0, "seq": -1}, None, {}   # the newest ones
        self.group, self.spaces, self.seqs = hashlib.sha256(), {}, {}   # group's lines; trees; versions of each key
        self.stubs, self.disposed = {}, {}                  # §28: by block, what its stub says; the record and the fact that dispose of it
        self.sealed, self.sizes, self.texts = {}, {}, {}    # blocks of a class; artifacts: size; bytes, if class log
        self.places = {}                # the file and the offset of each artifact that a block holds
        self.absent = {}                # for each value that only a stub lists: the last record that wrote it
        self.other_versions = []        # the blocks of another version: damage, unless a newer feature allows them
        self.evicted = []               # §41: the blocks that only an archive has
        self.trusted, self.own_keys = trusted, {}           # the keys of --vkey; those that the log names
        self.doubts = []                # why the verdict is "cannot tell"

    def path(self, name):
        return self.folder + "/" + name

    def has(self, name):                # unlike os.path.exists, it does not take a folder that cannot be read for an empty one
        try:
            return bool(os.stat(self.path(name)))
        except (FileNotFoundError, NotADirectoryError):
            return False

    def read(self):
        if not self.has("log") and not self.has("blocks"):
            raise CannotTell("it is not the folder of a vault, such as graven-data/vaults/main")
        marker = open(self.path("meta/host/clean"), "rb").read() if self.has("meta/host/clean") else b""
        self.is_clean = marker.startswith(b"clean ")        # §1
        note = self.read_checkpoint()   # first, because a running server publishes it last
        lines, unsigned = read_log(self.folder, self.is_clean), []
        if note and not self.is_clean:  # §4, §5.1: only what the checkpoint covers is sure to be complete
            lines, unsigned = lines[:self.signed_size], lines[self.signed_size:]
        self.each(lines, self.sealed_block)     # the blocks first: wide op lines lie there
        if unsigned:
            self.doubts.append("the records from %d on are not signed, as after a crash or while a server runs; stop its server, or let graven recover it, and try again" % self.signed_size)
            self.read_later_seals(unsigned)
        for name in sorted(os.listdir(self.path("blocks/open")) if self.has("blocks/open") else []):
            match = re.fullmatch(r"([a-z0-9][a-z0-9._-]{0,62})-(\d{8})\.blk", name)
            if match and int(match[2]) >= self.sealed.get(match[1], 0):
                self.read_block("blocks/open/" + name, match[1], int(match[2]), None)
        newer = self.newer_formats(lines)
        if newer:                       # §2: it may change any rule, so only hashes count
            self.doubts.append("a newer release wrote %s; use its reader" % ", ".join(newer))
        else:
            self.replay(lines)
        if note:
            self.compare_checkpoint(note, lines, Merkle(lines) if newer else self.tree, is_known=not newer)
        if self.evicted:
            self.doubts.append("blocks that were evicted to an archive were not read (%d); run graven recall, or read the archive" % len(self.evicted))
        if self.doubts:
            raise CannotTell("; ".join(self.doubts))

    def read_later_seals(self, unsigned):       # §5.2: a block that an unsigned record has sealed may hold signed values
        for line in unsigned:
            sealed = dict(self.sealed)
            try:
                self.sealed_block(line)
            except BAD + (FileNotFoundError,):  # the seal is unfinished, so the open block is still there
                self.sealed = sealed

    def replay(self, lines):
        for path in self.other_versions:
            check(False, path + ": header")
        for name, stub in self.stubs.items():
            self.read_stub(name, stub)
        self.each(lines, self.record)
        check(lines and self.commit["seq"] == len(lines) - 1, "log/: no commit behind record %d" % (len(lines) - 1))
        self.compare_stubs()

    def unchecked(self):
        whose = [] if self.trusted else ["whose key signed the log (give --vkey)"]
        return whose + sorted({RULES[f] for f in self.features if f in RULES}) + UNCHECKED + ([] if self.is_clean else ["the write-ahead log"])

    def read_checkpoint(self):          # §7: its text and its signature lines
        if not self.has("checkpoint"):
            self.doubts.append("the file checkpoint is missing, so the log may have been shortened or rewritten")
            return None
        note = re.fullmatch(r"(([^\n]+)\n([1-9]\d{0,18})\n(\S+)\n)\n((?:— \S+ \S+\n)+)", open(self.path("checkpoint"), "rb").read().decode())
        check(note, "checkpoint: it is not a signed note")
        self.signed_size = int(note[3])
        return note

    def compare_checkpoint(self, note, lines, tree, is_known):
        text, origin, _, root, signatures = note.groups()
        check(len(lines) == self.signed_size, "checkpoint: it covers %d records, but the log has %d" % (self.signed_size, len(lines)))
        check(root == tree.root(), "checkpoint: the root of the log is " + tree.root())
        keys, count = self.trusted or self.own_keys, 0
        for _, name, encoded in (line.split(" ") for line in signatures.split("\n")[:-1]):
            signature = base64.b64decode(encoded, validate=True)
            if name == origin and (name, signature[:4]) in keys:
                check(is_signed(keys[name, signature[:4]], text.encode(), signature[4:]), "checkpoint: its signature is wrong")
                count += 1
        check(count or not self.trusted, "checkpoint: no key of --vkey has signed it; it is forged or from another log, or the log has a new key")
        check(count or not is_known, "checkpoint: no key of the log has signed it")

    def newer_formats(self, lines):     # §2, §3: the features and versions that this reader does not know
        newer = set()
        def note(line):
            frame = FRAME.fullmatch(line)
            kind = frame[2].decode() if frame else None
            if kind in ("genesis", "commit") and frame[1] != b"1":
                newer.add("%s/%s" % (kind, frame[1].decode()))
            elif kind in ("genesis", *DOCUMENTS) and frame[1] == b"1":
                record = parse(line)
                named = {"authority": record["authority"], "policy": record["policy"]} if kind == "genesis" else {kind: record["doc"]}
                for kind, id_ in named.items():
                    check(("log", id_) in self.texts, "no block holds the document " + id_)
                    doc = json.loads(self.texts["log", id_])
                    if doc["v"] not in DOCUMENTS[kind]:
                        newer.add("%s/%d" % (kind, doc["v"]))
                    elif kind == "policy":
                        newer.update(set(doc["features"]) - set(KINDS) - set(RULES))
        self.each(lines, note)
        return sorted(ascii(name)[1:-1] for name in newer)

    def each(self, lines, do):
        for seq, line in enumerate(lines):
            try:
                do(line)
            except BAD as e:
                raise ValueError("log/, record %d: %s" % (seq, e if type(e) is ValueError else repr(e)))

    def sealed_block(self, line):       # §2.4, §5.2, §5.3
        self.id = self.id or (parse(line)["vault"] if line.startswith(b'{"v":1,') else "[0-9a-f]{32}")     # record 0 is genesis
        if line.startswith(b'{"v":1,"kind":"block",'):
            block = parse(line)
            class_, number, name = block["class"], block.get("number"), block["id"][7:]
            check(number in (None, self.sealed.get(class_, 0)), "number of the block")
            self.sealed[class_] = self.sealed.get(class_, 0) + (number is not None)
            path = "blocks/sealed/%s/%s.blk" % (name[:2], name)
            if self.has("blocks/disposed/%s.stub" % name):
                self.stubs[name] = {"class": class_, "number": number, "seal": block}
            elif not self.has(path) and self.has("blocks/evicted/%s.stub" % name):
                self.read_evicted(name, class_, block)
            else:
                self.read_block(path, class_, number, block)

    def is_header(self, line, class_, number):          # §5
        return re.fullmatch("graven-block 1 %s %s%s" % (self.id, re.escape(class_), "" if number is None else " %d" % number), line.decode())

    def read_stub(self, name, stub):    # §28.2
        path = "blocks/disposed/%s.stub" % name
        with open(self.path(path), "rb") as f:
            first, rest = f.readline().decode(), f.read()
        stub["table"] = "sha256:" + sha(rest).hex()
        match = re.fullmatch(r"graven-stub 1 sha256:%s ([1-9]\d{0,15}) %s\n" % (name, stub["table"]), first)
        check(match and stub["class"] != "log", path + ": first line or hash")
        header, *toc, trailer = rest.splitlines()
        check(self.is_header(header, stub["class"], stub["number"]), path + ": header")
        size = int(trailer.split()[1]) + len(rest) - len(header) - 1
        check(len(toc) - 1 == stub["seal"]["count"] and size == stub["seal"]["size"], path + ": count or size")
        stub["seq"], stub["artifacts"] = int(match[1]), [id_ for id_, _, _ in self.read_toc(toc[1:])]

    def read_toc(self, lines):          # §5: the id, the offset and the length of each artifact
        entries = [("sha256:" + id_.decode(), int(offset), int(length)) for id_, offset, length in map(bytes.split, lines)]
        self.sizes.update((id_, length) for id_, _, length in entries)
        return entries

    def compare_stubs(self):            # §28.2, §52.3, §52.4: a disposal excuses only earlier records, and no moved value
        for name, stub in self.stubs.items():
            path, (seq, fact) = "blocks/disposed/%s.stub" % name, self.disposed.get(name, (None, None))
            check(seq == stub["seq"], "%s: record %d does not dispose of the block" % (path, stub["seq"]))
            disposal = parse(self.artifact(fact))
            check(disposal["v"] == (2 if "moved" in disposal or "value" in disposal else 1), path + ": version of its disposal")
            check(disposal["v"] == 1 or "prune/2" in self.features, path + ": a move without its feature")
            check(disposal["table"] == stub["table"], "%s: it is not the stub that record %d names" % (path, seq))
            moved = set(disposal.get("moved", "").split())
            for id_ in stub["artifacts"]:
                if id_[7:15] not in moved and self.absent.get(id_, seq) < seq:
                    del self.absent[id_]
        for id_, seq in self.absent.items():
            check(False, "no block holds %s of record %d, and no later disposal explains that" % (id_, seq))

    def artifact(self, id_):
        check(self.places.get(id_), "no block holds " + id_)
        path, offset = self.places[id_]
        with open(self.path(path), "rb") as f:
            f.seek(offset)
            return f.read(self.sizes[id_])

    def read_evicted(self, name, class_, seal):         # §41: the stub keeps the table of contents and some artifacts
        path = "blocks/evicted/%s.stub" % name
        with open(self.path(path), "rb") as f:
            first, second = f.readline(), f.readline()
            block, size, kept_id, count, location = second.decode().split()
            spans = [f.readline() for _ in range(min(int(count), seal["size"]))]
            start, kept = f.tell(), f.read()
        check(first == b"graven-evicted 1 sha256:%s\n" % sha(second + b"".join(spans)).hex().encode(), path + ": first line or hash")
        check([block, int(size), kept_id] == [seal["id"], seal["size"], "sha256:" + sha(kept).hex()] and class_ != "log", path + ": block, size or hash")
        check(location != "lost", path + ": values of this block were lost")
        entries, at = self.read_toc(kept.split(b"\n")[-seal["count"] - 2:-2]), 0
        for id_, _, _ in entries:
            self.places.setdefault(id_, None)
        for span_offset, span_length in (map(int, span.split()) for span in spans):
            for id_, offset, length in entries:
                if span_offset <= offset and offset + length <= span_offset + span_length:
                    place = at + offset - span_offset
                    check("sha256:" + sha(kept[place:place + length]).hex() == id_, path + ": hash of " + id_)
                    self.places[id_] = path, start + place
            at += span_length
        self.evicted.append(name)

    def read_block(self, path, class_, number, seal):   # §5; seal is its block record, None for an open block
        with open(self.path(path), "rb") as f:
            toc, count, header = b"", 0, f.readline()
            may_be_torn = not seal and not self.is_clean    # §5.1; if a signed record needs what follows, its replay fails
            if re.match(rb"graven-block (?!1 )\d+ ", header) and class_ != "log":
                return self.other_versions.append(path)
            if not self.is_header(header.rstrip(b"\n"), class_, number):
                return check(may_be_torn, path + ": header")
            line = f.readline()
            while line and not line.startswith(b"toc "):
                match = re.fullmatch(rb"sha256:([0-9a-f]{64}) (0|[1-9]\d{0,9})\n", line)
                if not match:
                    return check(may_be_torn, "%s: frame %d" % (path, count))
                offset, id_ = f.tell(), "sha256:" + match[1].decode()
                toc += b"%s %d %d\n" % (match[1], offset, int(match[2]))
                data = f.read(min(int(match[2]), os.fstat(f.fileno()).st_size))
                if f.read(1) != b"\n" or sha(data).hex() != id_[7:]:
                    return check(may_be_torn, "%s: length or hash of frame %d" % (path, count))
                self.sizes[id_], self.texts[class_, id_] = len(data), data if class_ == "log" else None
                self.places[id_] = path, offset
                count, line = count + 1, f.readline()
            if seal:
                toc = b"toc %d\n" % count + toc + b"end %016d %010d\n" % (f.tell() - len(line), count)
                check(line + f.read() == toc, path + ": table of contents")
                check(seal["count"] == count and seal["size"] == f.tell(), path + ": count or size")
                f.seek(0)
                check("sha256:" + sha(f.read()).hex() == seal["id"], path + ": hash")

    def record(self, line):             # §2: the frame, then what the kind means
        frame = FRAME.fullmatch(line)
        check(frame and len(line) <= 65535 and min(line.decode()) >= " ", "no valid frame")
        kind, time = frame[2].decode() + "/" + frame[1].decode(), frame[4].decode()
        check(int(frame[3]) == self.tree.size, "seq is %d" % int(frame[3]))
        check(datetime.datetime.fromisoformat(time[:19]) and time >= self.time, "time goes back")
        check((kind == "genesis/1") == (self.tree.size == 0), "genesis belongs at 0, and nothing else")
        record, self.time = parse(line) if kind in KINDS else {}, time
        if kind == "genesis/1":
            self.genesis, self.features = record, record["features"]
            self.policy(record["policy"])
            self.authority(record["authority"])
        elif kind in ("authority/1", "policy/1", "witness/1"):      # §2.5
            self.numbers[kind] = self.numbers.get(kind, 0) + 1
            check(record["number"] == self.numbers[kind] and ("log", record["doc"]) in self.texts, "number or doc")
            keys = [sig["key"] for sig in record["sigs"]]
            check(keys and keys == sorted(set(keys)), "order of sigs")
            if kind == "policy/1":
                self.policy(record["doc"])
            if kind == "authority/1":
                self.authority(record["doc"])
        elif kind == "tx/1":
            self.transaction(record)
        elif kind == "commit/1":
            self.check_commit(record)
            self.commit, self.commit_hash, self.group = record, b64(sha(b"\0" + line)), hashlib.sha256()
        self.tree.append(line)
        self.group.update(line + b"\n" if kind != "commit/1" else b"")

    def authority(self, doc):           # §2.5, §3: a signature by an earlier key of the log remains valid
        self.own_keys.update(log_keys(key["vkey"] for key in parse(self.texts["log", doc])["keys"] if "log" in key["roles"]))

    def policy(self, doc):              # §3, §51.1: the policy in force from the next record on
        doc = parse(self.texts["log", doc])
        check(doc["kind"] == "policy", "the document is not a policy")
        self.others, actors = doc.get("others", "allow"), doc.get("actors", [])
        self.records_reads, self.once = "reads" in doc, tuple(b"k" + prefix.encode() for prefix in doc.get("once", []))
        lowest = 4 if "successor" in doc else 3 if self.records_reads or self.once else 2 if actors or self.others == "refuse" else 1
        check(doc["v"] == lowest, "version of the policy")
        check(self.others in ("allow", "refuse") and set(self.features) <= set(doc["features"]), "features or others of the policy")
        self.features, self.classes = doc["features"], doc["classes"]
        check(self.genesis["class"] in self.classes and "log" not in self.classes, "classes of the policy")
        self.actors = {a["actor"]: ["+".join(key.split("+")[:2]) for key in a["keys"]] for a in actors}     # NAME+HHHHHHHH
        for texts in self.features, self.classes, [a["actor"] for a in actors], *self.actors.values():
            check(texts == sorted(set(texts)), "order in the policy")

    def check_commit(self, record):     # §2.3
        check(record["height"] == self.commit["height"] + 1, "height")
        check(0 <= record["epoch"] - self.commit["epoch"] <= min(1, record["height"]), "epoch")
        check(record.get("prev") == self.commit_hash, "prev is not the leaf hash of the commit before")
        check(record["lines"] == "sha256:" + self.group.hexdigest(), "lines is not the hash of the group's lines")
        check(record["root"] == self.tree.root(), "the root of the records before is " + self.tree.root())
        check(record["state"] == self.state(), "the state root is " + self.state())

    def state(self):                    # §9: the state root
        spaces = ["%02x %s %d %d\n" % (s, b64(node_hash(t)), t.live, t.height) for s, t in sorted(self.spaces.items())]
        return b64(sha(b"graven/state/v1\n" + "".join(spaces).encode()))

    def transaction(self, record):      # §2.2
        check(("ops" in record) != ("wide" in record), "not exactly one of ops and wide")
        check(record.get("class", self.genesis["class"]) in self.classes, "class")      # §3
        ops = record.get("ops", [])
        lines = [canonical(op).encode() for op in ops]
        if "wide" in record:
            wide, data = record["wide"], self.texts["log", record["wide"]["lines"]]     # read_block compared its hash
            lines = data.split(b"\n")[:-1]
            check(len(data) == wide["size"] and data.endswith(b"\n"), "wide: size")
            check(len(lines) == wide["count"] and Merkle(lines).root() == wide["root"], "wide: count or root")
        check((sum(len(s) + 1 for s in lines) > self.genesis["oplines"]) == ("wide" in record), "wide or not")
        check(0 < len(lines) <= 100000, "number of ops")
        head = {name: record[name] for name in ("actor", "id", "class") if name in record}
        request = [canonical(dict(head, count=len(lines))).encode()]    # then the lines without prev, skip, n
        request += [re.sub(rb',"prev":\d+,"skip":\d+,"n":\d+\}$', b"}", line) for line in lines]
        check(record["req"] == "sha256:" + sha(b"graven/req/v1\n" + b"\n".join(request) + b"\n").hex(), "req")
        ops, keys, sig = ops or list(map(parse, lines)), self.actors.get(record["actor"]), record.get("sig")
        is_allowed = sig and sig["key"] in keys if keys is not None else not sig and self.others == "allow"
        check(is_allowed or record["actor"] == "" and not sig and is_bookkeeping(ops, self.features, self.records_reads), "who signed")
        for op, line in zip(ops, lines):
            self.op(op, line)

    def op(self, op, line):             # §2.2, §5.1, §5.3
        check(op["op"] in ("if", "put", "delete", "append"), "unknown op")
        if op["op"] in ("put", "append"):
            check(("chunks" in op) == (op["size"] > self.genesis["value"]), "chunks or not")
            check(op.get("chunks", op["value"]) in self.sizes, "no block holds " + op["value"])
            check("chunks" in op or self.sizes[op["value"]] == op["size"], "size of " + op["value"])
            if op.get("chunks", op["value"]) not in self.places:
                self.absent[op.get("chunks", op["value"])] = self.tree.size
        if op["op"] in ("put", "delete"):
            key = stored_key(op)
            if key.startswith(b"\0retention/dispose/") and "retention/1" in self.features:
                self.disposed.setdefault(key[19:].decode(), (self.tree.size, op["value"]))
            seqs = self.seqs.setdefault(key, [])
            check(not key.startswith(self.once) or op["op"] == "put" and not seqs, "a write-once key was changed: %r" % key)     # §3
            check(not seqs or seqs[-1] < self.tree.size, "twice in this transaction: %r" % key)
            n = len(seqs) + 1
            own = [n, seqs[-1] if seqs else 0, seqs[jump(n) - 1] if jump(n) else 0]
            check([op["n"], op["prev"], op["skip"]] == own, "n, prev, skip of %r should be %s" % (key, own))
            seqs.append(self.tree.size)
            self.spaces[key[0]] = insert(self.spaces.get(key[0]), Leaf(key, line, seqs, op["op"] == "put"))

def read_vkeys(argument):               # a key, or @FILE with the lines of graven key, as any editor saves them
    data = open(argument[1:], "rb").read() if argument.startswith("@") else argument.encode()
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig")
    keys = log_keys(word for word in text.split() if word.count("+") >= 2)
    check(keys, "expected the log's verifier key, which is the first line of graven key, or @FILE with that line")
    return keys

def read_arguments(words):
    trusted, folders, words = {}, [], iter(words)
    for word in words:
        option, has_value, value = word.partition("=")
        if option == "--vkey":
            trusted.update(read_vkeys(value if has_value else next(words, "")))
        else:
            check(not word.startswith("-"), __doc__ if word in ("-h", "--help") else "unknown option " + word)
            folders.append(word)
    check(folders, "no folder was given")
    return trusted, folders

def verdict(folder, trusted):           # the exit code, and what to say about it
    try:
        vault = Vault(folder, trusted)
        vault.read()
    except BAD + (FileNotFoundError, IsADirectoryError, NotADirectoryError) as e:
        return 1, "damage: %s" % (e if type(e) is ValueError or isinstance(e, OSError) else repr(e))
    except (CannotTell, OSError, MemoryError) as e:
        return 4, "cannot tell: %s" % (str(e) or "there is not enough memory")
    print("size %d\nroot %s\nstate %s" % (vault.tree.size, vault.tree.root(), vault.state()), flush=True)
    return 0, "not checked: " + "; ".join(vault.unchecked())

try:
    trusted, folders = read_arguments(sys.argv[1:])
    if not trusted and os.environ.get("GRAVEN_LOG_KEY"):
        trusted = read_vkeys(os.environ["GRAVEN_LOG_KEY"])
except (ValueError, OSError) as e:
    print("usage: python3 docs/reader.py [--vkey KEY|@FILE]... VAULT-FOLDER...\n%s" % e, file=sys.stderr)
    sys.exit(2)
codes = set()
for folder in folders:
    code, text = verdict(folder, trusted)
    print("%s: %s" % (folder, text), file=sys.stderr)
    codes.add(code)
sys.exit(1 if 1 in codes else max(codes))
