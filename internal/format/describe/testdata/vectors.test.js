// Checks the console's descriptions against the vectors on standard input, which describe_test.go has expanded.
import assert from 'node:assert/strict';
import { json } from 'node:stream/consumers';
import { describe } from './describe.js';

for (const { say, routine, unknown, reasons, before, after, readLedger, wide, ops: given, ...fields } of await json(process.stdin)) {
  const ops = (given ?? []).map((op) => ({ ...op, key: Buffer.from(op.key64 ?? '', 'base64'), prev: 5 }));
  const got = await describe({ ...fields, seq: 9, ...(wide ? { wide: { count: wide } } : { ops }) }, ops, {
    readLedger,
    value: async (seq, key) => ops.find((op) => op.key.equals(key) && seq === (op.op === 'put' ? 9 : 5)).holds,
    tables: async (seq) => ({ 8: before, 9: after })[seq],
  });
  assert.deepEqual([got.text, got.routine, got.unknown, got.reasons], [say, routine, unknown, reasons ?? []]);
}
