// Uses an S3 server through the AWS SDK for JavaScript v3 with its default settings. The environment names the server.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { GetObjectCommand, PutObjectCommand, S3 } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";

// The SDK uses path-style requests by itself if the endpoint is an IP address.
assert.ok(process.env.AWS_ENDPOINT_URL);
const s3 = new S3({ endpoint: process.env.AWS_ENDPOINT_URL });
const Bucket = "main";
const odd = "é 日本 + & %20 a=b;c,d 'e' <f> #g? (h)~$@:.txt";
const MiB = 1 << 20;

// A retry would hide an error.
s3.middlewareStack.add(
  (next, context) => async (args) => {
    const result = await next(args);
    assert.equal(result.output.$metadata.attempts ?? 1, 1, `${context.commandName} was retried`);
    return result;
  },
  { step: "initialize" },
);

async function checkObject(Key, expected) {
  const reply = await s3.getObject({ Bucket, Key });
  assert.ok(expected.equals(await reply.Body.transformToByteArray()), `${Key} has other bytes`);
  return reply;
}

async function checkStatus(response, status) {
  assert.equal(response.status, status, `status ${response.status}, expected ${status}: ${await response.text()}`);
}

async function put() {
  for (const [Key, Body] of [["empty", Buffer.alloc(0)], ["small", randomBytes(1)], [odd, randomBytes(200_000)]]) {
    const reply = await s3.putObject({ Bucket, Key, Body, Metadata: { author: "Ada" } });
    assert.equal(reply.ETag, `"${createHash("md5").update(Body).digest("hex")}"`);
    assert.deepEqual((await checkObject(Key, Body)).Metadata, { author: "Ada" });
  }
  const listing = await s3.listObjectsV2({ Bucket });
  assert.deepEqual(listing.Contents.map((object) => object.Key), ["empty", "small", odd]);

  // A stream is sent in chunks, with a checksum trailer.
  const chunks = [randomBytes(70_000), randomBytes(30_000)];
  await s3.putObject({ Bucket, Key: "stream", Body: Readable.from(chunks), ContentLength: 100_000 });
  assert.equal((await checkObject("stream", Buffer.concat(chunks))).ContentEncoding, undefined);
}

async function multipart() {
  const [Key, Body] = [`large/${odd}`, randomBytes(11 * MiB)];
  const reply = await new Upload({ client: s3, params: { Bucket, Key, Body } }).done();
  assert.match(reply.ETag, /-3"$/);
  await checkObject(Key, Body);

  const attributes = await s3.getObjectAttributes({ Bucket, Key, ObjectAttributes: ["ETag", "ObjectSize", "ObjectParts"] });
  assert.equal(`"${attributes.ETag}"`, reply.ETag);
  assert.equal(attributes.ObjectSize, Body.length);
  assert.equal(attributes.ObjectParts.TotalPartsCount, 3);
}

async function attributes() {
  const [Key, Body] = [`attributes/${odd}`, randomBytes(1000)];
  const written = await s3.putObject({ Bucket, Key, Body });
  const reply = await s3.getObjectAttributes({ Bucket, Key, ObjectAttributes: ["ETag", "Checksum", "ObjectSize", "StorageClass"] });
  assert.ok(written.ChecksumCRC32 && written.VersionId);
  assert.deepEqual(
    [`"${reply.ETag}"`, reply.Checksum.ChecksumCRC32, reply.ObjectSize, reply.StorageClass, reply.VersionId],
    [written.ETag, written.ChecksumCRC32, Body.length, "STANDARD", written.VersionId],
  );
}

async function presigned() {
  const [Key, body] = [`presigned/${odd}`, randomBytes(100_000)];
  await checkStatus(await fetch(await getSignedUrl(s3, new PutObjectCommand({ Bucket, Key })), { method: "PUT", body }), 200);
  await checkObject(Key, body);
  const response = await fetch(await getSignedUrl(s3, new GetObjectCommand({ Bucket, Key })));
  assert.equal(response.status, 200);
  assert.ok(body.equals(Buffer.from(await response.arrayBuffer())), "a presigned get returned other bytes");
}

async function form() {
  const [Key, body] = [`form/${odd}`, randomBytes(100_000)];
  const { url, fields } = await createPresignedPost(s3, { Bucket, Key, Conditions: [["content-length-range", 1, body.length]] });
  const post = (content) => {
    const data = new FormData();
    for (const [name, value] of Object.entries(fields)) data.append(name, value);
    data.append("file", new Blob([content]), "upload.bin");
    return fetch(url, { method: "POST", body: data });
  };
  await checkStatus(await post(body), 204);
  await checkStatus(await post(randomBytes(body.length + 1)), 400);
  await checkObject(Key, body);
}

async function tagging() {
  const [object, Body] = [{ Bucket, Key: `tagged/${odd}` }, randomBytes(1000)];
  const tags = async () => (await s3.getObjectTagging(object)).TagSet;
  const { VersionId } = await s3.putObject({ ...object, Body, Tagging: "state=new" });
  assert.deepEqual(await tags(), [{ Key: "state", Value: "new" }]);
  const TagSet = [{ Key: "owner", Value: "Ada Lovelace" }, { Key: "place", Value: "é/日本+1" }];
  await s3.putObjectTagging({ ...object, Tagging: { TagSet } });
  assert.deepEqual(await tags(), TagSet);
  const reply = await checkObject(object.Key, Body);
  assert.deepEqual([reply.TagCount, reply.VersionId], [2, VersionId]);
  await s3.deleteObjectTagging(object);
  assert.deepEqual(await tags(), []);
}

for (const test of [put, multipart, attributes, presigned, form, tagging]) {
  try {
    await test();
  } catch (error) {
    console.error(`${test.name}:`, error);
    process.exitCode = 1;
  }
}
