// Tells binary data from text in any encoding, by the rules of the server.
import { bytesOf } from "./verifier.js";

const isOddControl = (c: string) => (c >= "\x02" && c <= "\x06") || (c >= "\x10" && c <= "\x1a");

/** Recognises MessagePack and CBOR by a map whose first key is a name after its length. */
function beginsWithPackedMap(head: string): boolean {
  if (head.startsWith("\xde\0") || head.startsWith("\xdc\0")) return true;
  const mayWrap = /^[\x80-\x9f]|^\xd9\xd9\xf7/.test(head);
  return [...head.slice(0, mayWrap ? 65 : 2).matchAll(/[\x81-\x8f](?=[\xa1-\xbf])|[\xa1-\xb7\xbf](?=[\x62-\x77])/g)].some(({ index }) => {
    const end = index + 2 + (head.charCodeAt(index + 1) & 0x1f);
    return head.length > end && /^[\w@.-]+$/.test(head.slice(index + 2, end));
  });
}

/** Takes a raw line. */
export function isBinary(line: string): boolean {
  if (beginsWithPackedMap(line.slice(0, 4096))) return true;
  const head = line.slice(0, 4096).replace(/^\0+/, "");
  const start = head.slice(0, 16);
  if (/^[ -~]*$/.test(start)) return false;
  const invalidAt = [...new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytesOf(start))].indexOf("\ufffd");
  const hasControl = start.includes("\0") || [...start].some(isOddControl);
  if (invalidAt < 0 && !hasControl) return false;
  const [odd, holes] = [[...head].filter(isOddControl), head.match(/[^\0}]\0/g)?.length ?? 0];
  const [kinds, share] = [new Set(odd).size, (n: number) => (100 * n) / head.length];
  if ((kinds >= 3 && share(odd.length) >= 3) || (kinds === 2 && share(odd.length) >= 10) || (holes >= 8 && share(holes) >= 15)) return true;
  return hasControl && invalidAt >= 0 && invalidAt < 4 && share(odd.length + holes) >= 3;
}
