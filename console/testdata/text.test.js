import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeForm, describeFormChange, readText } from './text.js';

const letter = 'Frau Müller,\n\n1.200 € – „netto“\n';
const windows = letter.replaceAll('\n', '\r\n');
const little = (text) => Buffer.from(text, 'utf16le');
const big = (text) => little(text).swap16();
const western = Buffer.from('Frau M\xfcller,\r\n\r\n1.200 \x80 \x96 \x84netto\x93\r\n', 'latin1');
const read = (it) => readText(Buffer.from(it));

test('a letter reads the same in every form', () => {
  for (const [bytes, encoding, guessed] of [
    [windows, 'UTF-8', false], [`\ufeff${windows}`, 'UTF-8 with a byte order mark', false],
    [little(`\ufeff${windows}`), 'UTF-16LE with a byte order mark', false], [big(`\ufeff${windows}`), 'UTF-16BE with a byte order mark', false],
    [little(windows), 'UTF-16LE', true], [big(windows), 'UTF-16BE', true], [western, 'Windows-1252', true],
  ]) assert.deepEqual(read(bytes), { text: letter, encoding, guessed, lineEnds: 'Windows (CR LF)' });
  assert.equal(read(little('only ASCII')).text, 'only ASCII'); // which is valid UTF-8 too
});

test('characters that could deceive stay in the text', () => {
  assert.equal(read('a\rb\r\r\nc\x1b\u202e\ufeff').text, 'a\rb\r\nc\x1b\u202e\ufeff');
  assert.equal(read(little('\ufeff\ufeffa\r\u202e')).text, '\ufeffa\r\u202e');
});

test('other files are not text', () => {
  for (const hex of ['504b03041400', 'c32800', '61ff0161', '61818d61', 'cff0e8e2e5f220ece8f0', 'fffe000061000000', 'fffe00d86100', '010002000300', '6100620063', 'efbbbf61ff']) {
    assert.equal(read(Buffer.from(hex, 'hex')), null, hex);
  }
});

test('the start of a file may end inside a character', () => {
  assert.deepEqual([Buffer.from('abc€'), little('\ufeffabc😀')].map((bytes) => readText(bytes.subarray(0, -1), true).text), ['abc', 'abc']);
});

test('the viewer learns how a file was read', () => {
  assert.equal(describeForm(read(letter)), '');
  assert.equal(describeForm(read(western)), 'The encoding was guessed to be Windows-1252, so some letters may be wrong. The file has Windows line ends.');
});

test('a difference of form is reported', () => {
  const same = 'The text is the same, but the files differ.';
  for (const [before, after, expected] of [
    [windows, letter, `${same} The line ends changed from Windows (CR LF) to Unix (LF).`],
    [western, windows, `${same} The encoding changed from Windows-1252 (guessed) to UTF-8.`],
    [letter, `\ufeff${letter}`, `${same} The encoding changed from UTF-8 to UTF-8 with a byte order mark.`],
    ['a\r\nb\n', 'a\nb\r\n', `${same} Some line ends changed between Windows (CR LF) and Unix (LF).`],
    ['a\r\n', 'b\n', 'The line ends changed from Windows (CR LF) to Unix (LF).'],
    ['a\r\n', 'b\r\n', ''],
  ]) assert.equal(describeFormChange(read(before), read(after)), expected);
});
