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
  for (const [bytes, encoding] of [
    [windows, 'UTF-8'], [`\ufeff${windows}`, 'UTF-8 with a byte order mark'],
    [little(`\ufeff${windows}`), 'UTF-16LE with a byte order mark'], [big(`\ufeff${windows}`), 'UTF-16BE with a byte order mark'],
  ]) assert.deepEqual(read(bytes), { text: letter, encoding, lossy: false, lineEnds: 'Windows (CR LF)' });
});

test('characters that could deceive stay in the text', () => {
  assert.equal(read('a\rb\r\r\nc\x1b\u202e\ufeff').text, 'a\rb\r\nc\x1b\u202e\ufeff');
  assert.equal(read(little('\ufeff\ufeffa\r\u202e')).text, '\ufeffa\r\u202e');
});

test('other files are not text', () => {
  for (const hex of ['504b03041400', 'c32800', '61ff0161', 'fffe000061000000', '010002000300', '610062006300']) {
    assert.equal(read(Buffer.from(hex, 'hex')), null, hex);
  }
});

test('the start of a file may end inside a character', () => {
  assert.deepEqual([Buffer.from('abc€'), little('\ufeffabc😀')].map((bytes) => readText(bytes.subarray(0, -1), true).text), ['abc', 'abc']);
});

test('the viewer learns how a file was read', () => {
  assert.equal(describeForm(read(letter)), '');
  assert.equal(describeForm(read(western)), 'Some bytes are not valid UTF-8, and are shown as \ufffd. The file has Windows line ends.');
});

test('a difference of form is reported', () => {
  const same = 'The text is the same, but the files differ.';
  for (const [before, after, expected] of [
    [windows, letter, `${same} The line ends changed from Windows (CR LF) to Unix (LF).`],
    [western, windows, 'Some bytes are not valid UTF-8, and are shown as \ufffd. Changes to them may not show.'],
    [letter, `\ufeff${letter}`, `${same} The encoding changed from UTF-8 to UTF-8 with a byte order mark.`],
    ['a\r\nb\n', 'a\nb\r\n', `${same} Some line ends changed between Windows (CR LF) and Unix (LF).`],
    ['a\r\n', 'b\n', 'The line ends changed from Windows (CR LF) to Unix (LF).'],
    ['a\r\n', 'b\r\n', ''],
  ]) assert.equal(describeFormChange(read(before), read(after)), expected);
});
