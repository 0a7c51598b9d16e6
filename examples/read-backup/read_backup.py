"""Decrypts a KMS ciphertext or an S3 object from a Lockholm backup, without Lockholm.

Each section names the pages of docs/internals/formats/ that it implements.
README.md lists what this program cannot read.
"""

import argparse
import hmac
import json
import os
import struct
import sys
import tempfile
from base64 import b64decode
from hashlib import sha256
from pathlib import Path
from uuid import UUID

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

ZERO_NONCE = bytes(12)
TAG_SIZE = 16
CHUNK_SIZE = 65536


class Unreadable(Exception):
    """The input is missing, not authentic, or not supported."""


def require(condition, message):
    if not condition:
        raise Unreadable(message)


# Encodings and primitives: README.md, keys.md


def u32(number):
    return struct.pack(">I", number)


def with_lengths(*fields):
    return b"".join(u32(len(field)) + field for field in fields)


def encode_context(context):
    pairs = sorted((name.encode(), value.encode()) for name, value in context.items())
    return u32(len(pairs)) + b"".join(with_lengths(*pair) for pair in pairs)


def derive(key, purpose, context=b"", size=32):
    """The KDF in counter mode of NIST SP 800-108r1, with HMAC-SHA-256."""
    fixed = f"lockholm/{purpose}/1".encode() + b"\0" + context + u32(8 * size)
    return b"".join(hmac.digest(key, u32(i + 1) + fixed, "sha256") for i in range(size // 32))


def decrypt(what, key, sealed, aad=b"", nonce=ZERO_NONCE):
    """AES-GCM. Every decryption uses this function, so every tag is verified."""
    try:
        return AESGCM(key).decrypt(nonce, sealed, aad)
    except InvalidTag:
        raise Unreadable(f"{what} failed authentication") from None


# The root key and the domain state: keys.md


def read_root_key(path):
    text = path.read_text(encoding="utf-8")
    if text.startswith("lockholm-seal-file-v3\n"):
        _, encoded, check = text.split()
        root_key = b64decode(encoded)
        expected = hmac.digest(root_key, b"lockholm-seal-file-v1 check", "sha256")[:16]
        require(hmac.compare_digest(check, expected.hex()), "the seal is damaged")
        return root_key

    require(text.startswith("{"), "this version of the seal is not supported")
    seal = json.loads(text)
    require(seal["v"] == 3, "this version of the seal is not supported")
    slot = next((slot for slot in seal["slots"] if slot["kind"] == "file"), None)
    require(slot, "a seal without a file slot is not supported")
    key = derive(b64decode(slot["key"]), "seal-slot", b64decode(slot["salt"]))
    return decrypt("the seal", key, b64decode(slot["wrapped"]))


def open_domain_state(root_key, blob):
    """Returns the domain keys by id, and the keys that authenticate rows."""
    header, sealed = blob[:25], blob[25:]
    require(header.startswith(b"LHDS\x01"), "this version of the domain state is not supported")
    key = derive(root_key, "domain-state")
    records = decrypt("the domain state (is this the right seal?)", key, sealed, header, nonce=header[13:])
    domain_keys, row_keys = {}, []
    while records:
        tag, size = struct.unpack_from(">HI", records)
        value, records = records[6 : 6 + size], records[6 + size :]
        require(1 <= tag <= 11, f"record {tag} of the domain state is not supported")
        if tag == 1:  # The id, the time of creation, and the key.
            domain_keys[value[:4]] = value[12:]
        elif tag in (3, 10):  # The current row key, and the former one during a rotation.
            row_keys.append(value)
    return domain_keys, row_keys


# The repository: backups.md, database.md


class Archive:
    """A file of records with a summary. Its hashes are verified here, and its MAC by Backup."""

    def __init__(self, folder, name):
        data = (folder / name).read_bytes()
        require(not data.startswith(b"LHB\x01"), "a backup from a bucket is not supported")
        self.name = name
        self.mac, checksum, size = struct.unpack(">33s32sI", data[-69:])
        self.data, summary = data[: -69 - size], data[-69 - size : -69]
        require(sha256(name.encode() + summary + self.mac).digest() == checksum, f"{name} is damaged")
        self.hash = sha256(summary).digest()
        self.summary = json.loads(summary)
        require(sha256(self.data).hexdigest() == self.summary["records"]["sha256"], f"{name} is damaged")

    def records(self, kind, backup_key=None):
        """Yields the other members of the head, and the body, of each record of one kind."""
        for head, body in split_records(self.data):
            records = [(head, body)]
            if head[0] == "encrypted":
                key = derive(backup_key, "backup-file", body[:32])
                batch = decrypt(f"{self.name} (is this the right seal?)", key, body[32:], self.name.encode())
                records = split_records(batch)
            yield from ((head[1:], body) for head, body in records if head[0] == kind)


def split_records(data):
    end = 0
    while end < len(data):
        head_size, body_size = struct.unpack_from(">II", data, end)
        body_start = end + 8 + head_size
        head = json.loads(data[end + 8 : body_start])
        end = body_start + body_size
        yield head, data[body_start:end]


def read_chain(folder):
    """Returns the newest usable snapshot, its own point, and the later points in order."""
    numbers = [int(path.name) for name in ("points", "end") for path in folder.glob(f"{name}/[0-9]*")]
    require(numbers, f"{folder} has no recovery point")
    point = Archive(folder, f"points/{max(numbers):012}")
    later = []
    while True:
        number = point.summary["number"]
        name = f"snapshots/{number:012}-{point.summary['id']}"
        if (folder / name).exists():
            snapshot = Archive(folder, name)
            if snapshot.summary["isVerified"]:
                return snapshot, point, later[::-1]
        require(point.summary["hasChanges"], f"{name} is missing, or is from a corrupt database")
        later.append(point)
        point = Archive(folder, f"points/{number - 1:012}")
        require(later[-1].summary["previous"] == point.hash.hex(), f"{point.name} was replaced")


class Backup:
    """The rows and the stored content of the newest recovery point."""

    def __init__(self, folder, root_key):
        self.folder = folder
        self.rows = {}
        snapshot, first, later = read_chain(folder)
        backup_key = derive(root_key, "backup-key")
        for archive in [snapshot, *later]:
            for (table, row_id, version, mac, *_), content in archive.records("row", backup_key):
                if version == 0:
                    self.rows.pop((table, row_id), None)
                else:
                    self.rows[table, row_id] = (version, content, b64decode(mac))

        # The domain state has no MAC, because the root key authenticates it.
        _, state, _ = self.rows["domain", "state"]
        self.domain_keys, self.row_keys = open_domain_state(root_key, b64decode(json.loads(state)["blob"]))
        for archive in [snapshot, first, *later]:
            self.verify_mac("backup-archive", archive.name, 1, archive.hash, archive.mac)

    def verify_mac(self, table, row_id, version, content, mac):
        message = b"\x01" + with_lengths(table.encode(), row_id.encode())
        message += struct.pack(">Q", version) + with_lengths(content)
        valid = [b"\x01" + hmac.digest(key, message, "sha256") for key in self.row_keys]
        require(any(hmac.compare_digest(mac, each) for each in valid), f"{table} {row_id} has a wrong MAC")

    def row(self, table, row_id):
        require((table, row_id) in self.rows, f"the backup has no {table} {row_id}")
        version, content, mac = self.rows[table, row_id]
        self.verify_mac(table, row_id, version, content, mac)
        return json.loads(content)

    def read_file(self, path):
        name = f"files/{sha256(path.encode()).hexdigest()[:2]}/{path.replace('/', '+')}"
        copy = min(self.folder.glob(f"{name}*"), default=None)  # The name itself, or else an alias.
        require(copy, f"the backup has no copy of {path}")
        return copy.read_bytes()[:-32]  # The caller's tags make the copy's checksum redundant.

    def read_range(self, path, offset):
        for file in sorted(self.folder.glob("ranges/[0-9]*"), reverse=True):
            for (name, start, *_), body in Archive(self.folder, f"ranges/{file.name}").records("range"):
                if (name, start) == (path, offset):
                    return body
        raise Unreadable(f"the backup has no copy of {path} at offset {offset}")


# KMS keys: keys.md, database.md


def open_token(backup, row, binding):
    token = b64decode(row["token"])
    header, nonce, sealed = token[:6], token[6:18], token[18:]
    require(header[0] == 1, "this version of a token is not supported")
    aad = header + b"\x01" + b"".join(bytes([len(field)]) + field.encode("ascii") for field in binding)
    return decrypt("a token", backup.domain_keys[header[2:]], sealed, aad, nonce)


def decrypt_ciphertext(backup, region, ciphertext, context):
    header, sealed = ciphertext[:72], ciphertext[72:]
    scheme, is_multi_region, account, key_id, material_id, nonce = struct.unpack(">BB6s16s32s16s", header)
    require(scheme == 1, "a ciphertext of a custom key store or of another KMS is not supported")
    account = f"{int.from_bytes(account, 'big'):012}"
    key_id = f"mrk-{key_id.hex()}" if is_multi_region else str(UUID(bytes=key_id))

    key = backup.row("key", f"{account}/{region}/{key_id}")
    require(key["origin"] in ("AWS_KMS", "EXTERNAL"), "a key in a custom key store is not supported")
    row = backup.row("material", f"{account}/{region}/{key_id}/{material_id.hex()}")
    binding = ["key-material", "aws", account, "*" if is_multi_region else region, key_id]
    binding += [material_id.hex(), "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", key["origin"]]
    message_key = derive(open_token(backup, row, binding), "symmetric-default", nonce)
    return decrypt("the ciphertext or its context", message_key, sealed, header + encode_context(context))


# S3 objects: content.md


def unwrap_with_s3_root(backup, account, wrapped, context):
    header, sealed = wrapped[:33], wrapped[33:]
    scheme, root_id, nonce = struct.unpack(">B16s16s", header)
    require(scheme == 1, "this scheme of a data key is not supported")
    root_id = str(UUID(bytes=root_id))
    row = backup.row("s3-root", account)
    if row["id"] != root_id:
        row = backup.row("s3-root", f"{account}/{root_id}")
    root = open_token(backup, row, ["s3-root", "aws", account, "*", root_id, "", "", "", ""])
    return decrypt("a data key", derive(root, "s3-root", nonce), sealed, header + encode_context(context))


class StoredObject:
    """The current version of an object."""

    def __init__(self, backup, name):
        self.backup = backup
        self.bucket_name, _, self.key_name = name.partition("/")
        self.bucket_arn = f"arn:aws:s3:::{self.bucket_name}"
        self.bucket = backup.row("bucket", self.bucket_name)
        self.row = backup.row("object", name)

    def open_bound(self, key, purpose, generation, sealed, header=b""):
        """Decrypts a value that is bound to this object's name and to one generation."""
        generation = bytes.fromhex(generation)
        binding = with_lengths(self.bucket_name.encode(), self.key_name.encode(), b"null", generation)
        return decrypt(f"the {purpose}", derive(key, purpose, generation), sealed, header + binding)

    def bucket_key(self, number):
        wrapped = b64decode([self.bucket, *self.bucket.get("laterKeys", [])][number]["key"])
        context = {"aws:s3:arn": self.bucket_arn}
        return unwrap_with_s3_root(self.backup, self.bucket["account"], wrapped, context)

    def head(self):
        number, sealed = 0, b64decode(self.row["head"])
        if sealed.startswith(b"LHBUCKETKEY1"):
            number, sealed = int.from_bytes(sealed[12:16], "big"), sealed[16:]
        generation = self.row.get("headId", self.row["generation"])
        return json.loads(self.open_bound(self.bucket_key(number), "object-head", generation, sealed))

    def object_key(self):
        wrap = self.row["wrap"]
        require(wrap["by"] != "customer", "SSE-C is not supported")
        require("outer" not in wrap, "DSSE-KMS is not supported")
        arn = self.bucket_arn if "of" in wrap else f"{self.bucket_arn}/{self.key_name}"
        context = {**self.head().get("context", {}), "aws:s3:arn": arn}
        wrapped = b64decode(wrap["dataKey"])
        if wrap["by"] == "kms":
            data_key = decrypt_ciphertext(self.backup, self.bucket["region"], wrapped, context)
        else:
            data_key = unwrap_with_s3_root(self.backup, self.bucket["account"], wrapped, context)
        generation = self.row["parts"]["upload"] if "parts" in self.row else self.row["generation"]
        return self.open_bound(data_key, "object-key", generation, b64decode(wrap["objectKey"]))

    def open_sealed(self, key, entry, size):
        """Yields the chunks of the sealed object that a row or an entry of a part list names."""
        generation, place = entry["generation"], entry.get("place")
        if place:
            data = self.backup.read_range(f"objects/packs/{place['pack']}", place["at"])
        else:
            data = self.backup.read_file(f"objects/{generation[:2]}/{generation}")

        header = data[:72]
        start, salt, commitment = struct.unpack(">8s32s32s", header)
        require(start == b"LKOB\x01\x10\0\0", "this version of a sealed object is not supported")
        stream_key, expected = struct.unpack(">32s32s", derive(key, "object-stream", salt, 64))
        require(hmac.compare_digest(commitment, expected), "the key commitment is wrong")

        count = max(1, (size + CHUNK_SIZE - 1) // CHUNK_SIZE)
        end = len(header) + size + TAG_SIZE * count
        manifest = json.loads(self.open_bound(key, "object-manifest", generation, data[end:], header))
        require(manifest["v"] == 1 and manifest["size"] == size, "the manifest does not match the row")
        for index in range(count):
            at = len(header) + index * (CHUNK_SIZE + TAG_SIZE)
            sealed = data[at : min(at + CHUNK_SIZE + TAG_SIZE, end)]
            nonce = bytes(7) + u32(index) + (b"\x01" if index == count - 1 else b"\0")
            yield decrypt(f"chunk {index}", stream_key, sealed, nonce=nonce)

    def chunks(self):
        key, parts = self.object_key(), self.row.get("parts")
        if not parts:
            yield from self.open_sealed(key, self.row, self.row["size"])
            return
        bucket_key = self.bucket_key(parts.get("bucketKey", 0))
        list_key = derive(bucket_key, "object-parts", bytes.fromhex(self.row["generation"]))
        part_list = json.loads(b"".join(self.open_sealed(list_key, self.row, parts["list"])))
        require(part_list["v"] == 1, "this version of a part list is not supported")
        for part in part_list["parts"]:
            yield from self.open_sealed(key, part, part["size"])


# The command line


def write_file(target, chunks):
    """Creates the target with mode 0600, and only after every chunk has been verified."""
    require(not target.exists(), f"{target} already exists")
    with tempfile.TemporaryDirectory(dir=target.parent) as folder:
        with tempfile.NamedTemporaryFile(dir=folder, delete=False) as file:
            file.writelines(chunks)
        os.rename(file.name, target)


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("backup", type=Path, help="the directory of the backup")
    parser.add_argument("seal", type=Path, help="the seal file")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("list", help="print the names of all objects")
    s3 = commands.add_parser("object", help="decrypt an object")
    s3.add_argument("name", metavar="BUCKET/KEY")
    s3.add_argument("target", type=Path)
    kms = commands.add_parser("ciphertext", help="decrypt a binary KMS ciphertext")
    kms.add_argument("region")
    kms.add_argument("source", type=Path)
    kms.add_argument("target", type=Path)
    kms.add_argument("context", nargs="*", metavar="NAME=VALUE")
    return parser.parse_args()


def main():
    args = parse_arguments()
    backup = Backup(args.backup, read_root_key(args.seal))
    if args.command == "list":
        for name in sorted(row_id for table, row_id in backup.rows if table == "object"):
            print(name if name.isprintable() else ascii(name))
    elif args.command == "object":
        write_file(args.target, StoredObject(backup, args.name).chunks())
    else:
        context = dict(pair.split("=", 1) for pair in args.context)
        write_file(args.target, [decrypt_ciphertext(backup, args.region, args.source.read_bytes(), context)])


if __name__ == "__main__":
    try:
        main()
    except (Unreadable, OSError) as error:
        sys.exit(f"Error: {error}")
    except (ValueError, KeyError, struct.error) as error:
        sys.exit(f"Error: the input is malformed ({type(error).__name__}: {error})")
