"""Uses an S3 server through boto3 with its default settings. The environment names the server."""

import base64
import datetime
import hashlib
import io
import os
import random
import urllib.error
import urllib.request

import boto3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

# Old versions presign with Signature V2 unless they are told otherwise. Retries would hide errors.
s3 = boto3.client(
    "s3",
    endpoint_url=os.environ["AWS_ENDPOINT_URL"],
    config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}),
)
bucket = {"Bucket": "boto3"}
payload_forms = set()


def note_payload_form(request, **_):
    form = request.headers.get("X-Amz-Content-SHA256", b"").decode()
    payload_forms.add("signed" if len(form) == 64 else form)


def read(key, **options):
    return s3.get_object(**bucket, Key=key, **options)["Body"].read()


def refused(code, call, **arguments):
    try:
        call(**bucket, **arguments)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, error.response
    else:
        raise AssertionError(f"{call.__name__} {arguments} succeeded, expected {code}")


def objects():
    # Old versions expect "100 Continue" even for an empty file, and without it the next put hangs.
    s3.put_object(**bucket, Key="empty", Body=io.BytesIO())
    body = random.Random(1).randbytes(200_000)
    put = s3.put_object(**bucket, Key="a b+c/é", Body=body, ContentType="text/csv", Metadata={"author": "Ada"})
    assert put["ETag"] == f'"{hashlib.md5(body).hexdigest()}"', put
    head = s3.head_object(**bucket, Key="a b+c/é")
    assert (head["ContentLength"], head["ContentType"], head["Metadata"]) == (len(body), "text/csv", {"author": "Ada"})
    assert "ContentEncoding" not in head, head
    assert read("a b+c/é") == body
    assert read("a b+c/é", Range="bytes=70000-70009") == body[70000:70010]
    s3.copy_object(**bucket, Key="copy", CopySource={**bucket, "Key": "a b+c/é"})
    assert read("copy") == body
    refused("NoSuchKey", s3.get_object, Key="missing")
    refused("NoSuchBucketPolicy", s3.get_bucket_policy)

    for algorithm in "CRC32", "SHA1", "SHA256":
        s3.put_object(**bucket, Key="summed", Body=body, ChecksumAlgorithm=algorithm)
        reply = s3.get_object(**bucket, Key="summed", ChecksumMode="ENABLED")
        assert reply["Checksum" + algorithm] and reply["Body"].read() == body  # boto3 compares the two
    wrong = base64.b64encode(bytes(32)).decode()
    refused("BadDigest", s3.put_object, Key="wrong", Body=body, ChecksumSHA256=wrong)
    refused("NoSuchKey", s3.get_object, Key="wrong")


def multipart():
    body = random.Random(2).randbytes(11 << 20)
    config = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
    s3.upload_fileobj(io.BytesIO(body), bucket["Bucket"], "large", Config=config)
    assert s3.head_object(**bucket, Key="large")["ETag"].endswith('-3"')
    s3.copy({**bucket, "Key": "large"}, bucket["Bucket"], "large copy", Config=config)
    back = io.BytesIO()
    s3.download_fileobj(bucket["Bucket"], "large copy", back, Config=config)
    assert back.getvalue() == body
    assert read("large", ChecksumMode="ENABLED") == body
    assert "Uploads" not in s3.list_multipart_uploads(**bucket)


def listings():
    keys = sorted(f"list/{folder}/{name}" for folder in ("a", "b c", "d+e") for name in ("1", "%2F", "ü"))
    for key in keys * 2:
        s3.put_object(**bucket, Key=key, Body=b"")

    def listed(call, path, **options):
        pages = s3.get_paginator(call).paginate(**bucket, Prefix="list/", PaginationConfig={"PageSize": 2}, **options)
        return list(pages.search(path + " || `[]`"))

    for call in "list_objects", "list_objects_v2":
        assert listed(call, "Contents[].Key") == keys, call
        assert listed(call, "CommonPrefixes[].Prefix", Delimiter="/") == ["list/a/", "list/b c/", "list/d+e/"], call
    deleted = s3.delete_objects(**bucket, Delete={"Objects": [{"Key": key} for key in keys]})
    assert len(deleted["Deleted"]) == len(keys), deleted
    assert listed("list_objects_v2", "Contents[].Key") == []
    assert listed("list_object_versions", "Versions[].Key") == sorted(keys * 2)
    markers = listed("list_object_versions", "DeleteMarkers[].Key")
    assert markers == keys, markers


def presigned():
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def url(call):
        return s3.generate_presigned_url(call, Params={**bucket, "Key": "presigned é"}, ExpiresIn=3600)

    opener.open(urllib.request.Request(url("put_object"), data=b"by URL", method="PUT")).close()
    assert opener.open(url("get_object")).read() == b"by URL"
    try:
        opener.open(url("get_object").replace("presigned%20%C3%A9", "copy"))
    except urllib.error.HTTPError as error:
        assert error.code == 403, error
    else:
        raise AssertionError("a presigned URL works for another key")


def locks():
    until = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=1)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    put = s3.put_object(**bucket, Key="locked", Body=b"kept", **lock)
    version = {"Key": "locked", "VersionId": put["VersionId"]}
    refused("AccessDenied", s3.delete_object, **version)
    longer = {"Mode": "GOVERNANCE", "RetainUntilDate": until + datetime.timedelta(days=1)}
    s3.put_object_retention(**bucket, **version, Retention=longer)
    assert s3.get_object_retention(**bucket, **version)["Retention"] == longer
    s3.put_object_legal_hold(**bucket, **version, LegalHold={"Status": "ON"})
    assert s3.get_object_legal_hold(**bucket, **version)["LegalHold"] == {"Status": "ON"}
    refused("AccessDenied", s3.delete_object, **version, BypassGovernanceRetention=True)
    s3.put_object_legal_hold(**bucket, **version, LegalHold={"Status": "OFF"})
    s3.delete_object(**bucket, **version, BypassGovernanceRetention=True)
    refused("NoSuchKey", s3.get_object, Key="locked")

    default = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 2}}}
    s3.put_object_lock_configuration(**bucket, ObjectLockConfiguration=default)
    assert s3.get_object_lock_configuration(**bucket)["ObjectLockConfiguration"] == default
    s3.put_object(**bucket, Key="locked", Body=b"kept by default")
    head = s3.head_object(**bucket, Key="locked")
    assert head["ObjectLockMode"] == "COMPLIANCE" and head["ObjectLockRetainUntilDate"] > until, head
    refused("AccessDenied", s3.delete_object, Key="locked", VersionId=head["VersionId"], BypassGovernanceRetention=True)


s3.meta.events.register("before-send.s3", note_payload_form)
s3.create_bucket(**bucket, ObjectLockEnabledForBucket=True)
for test in objects, multipart, listings, presigned, locks:
    test()
if os.environ["AWS_ENDPOINT_URL"].startswith("https:"):
    assert "STREAMING-UNSIGNED-PAYLOAD-TRAILER" in payload_forms, payload_forms
print("boto3", boto3.__version__, "sent", sorted(payload_forms))
