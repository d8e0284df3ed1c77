// Gives every kind of evidence, honest and forged, to graven verify and to the Verify page.
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { assertUsableAt } from './accessible.js';
import { dropOn, edited, serve, sh, start, story, tamperWith } from './kit.js';

const vectors = new URL('../../../testdata/format', import.meta.url).pathname;
mkdirSync('evidence');
const at = (name) => (name.startsWith('/') ? name : `evidence/${name}`);
const run = (script) => sh(`cd evidence; export GRAVEN_SOURCE_TOKEN=$GRAVEN_TOKEN GRAVEN_ANCHOR_TOKEN=$GRAVEN_TOKEN\n${script}`);
const read = (name) => readFileSync(at(name), 'latin1');
const write = (name, content) => writeFileSync(at(name), content, 'latin1');
/** Writes a forgery whose checksum is right. */
function forge(from, to, pattern, replacement) {
  const forged = edited(readFileSync(at(from), 'utf8'), pattern, replacement);
  assert.notEqual(forged, readFileSync(at(from), 'utf8'), to);
  writeFileSync(at(to), forged);
}
/** The same for what a line holds in base64. */
const forgeLine = (from, to, name, change) => forge(from, to, new RegExp(`(?<=^${name} ).*`, 'm'), (line) => btoa(change(atob(line))));
const flipped = (raw, offset) => raw.slice(0, offset) + String.fromCharCode(raw.at(offset).charCodeAt(0) ^ 1) + raw.slice(offset).slice(1);
/** Changes the signature whose base64 has this length. */
const badSignature = (length) => [new RegExp(`(?<=^— \\S+ \\S{40})\\S(?=\\S{${length - 41}}$)`, 'm'), (c) => (c === 'A' ? 'B' : 'A')];

// OpenSSL is the time-stamp authority. The first signer has an RSA key under an ECDSA intermediate, which an RSA root has
// signed with PSS, and names its certificate by SHA-1. The second has an ECDSA key, and names its certificate by SHA-256.
write('openssl.cnf', `[req]\ndistinguished_name=name\n[name]
[ca]\nbasicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign
[signer]\nextendedKeyUsage=critical,timeStamping\nkeyUsage=digitalSignature
${[['rsa', 'sha1', 'sha256'], ['ec', 'sha256', 'sha384']].map(([name, id, digest]) => `[${name}]\nserial=serial\nsigner_cert=${name}.pem\nsigner_key=${name}.key\ncerts=middle.pem
signer_digest=${digest}\ndefault_policy=1.2.3.4\ndigests=sha256,sha512\naccuracy=secs:1\ness_cert_id_alg=${id}`).join('\n')}\n`);
run(`echo 01 > serial; ec='ec -pkeyopt ec_paramgen_curve'
  certify() { name=$1 subject=$2; shift 2; openssl req -x509 -config openssl.cnf -nodes -days 400 -keyout $name.key -out $name.pem -subj "/O=Example/CN=$subject" "$@"; }
  certify root Root -extensions ca -newkey rsa:2048; certify impostor Root -extensions ca -newkey rsa:2048
  certify middle Intermediate -extensions ca -newkey $ec:P-384 -CA root.pem -CAkey root.key -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest
  certify rsa 'First authority' -extensions signer -newkey rsa:2048 -CA middle.pem -CAkey middle.key
  certify ec 'Second authority' -extensions signer -newkey $ec:P-256 -CA middle.pem -CAkey middle.key
  openssl x509 -in root.pem -outform der -out root.der`);
let signer = 'rsa';
const authority = createServer(async (request, response) => {
  write('query', await buffer(request));
  response.setHeader('Content-Type', 'application/timestamp-reply');
  response.end(execFileSync('openssl', ['ts', '-reply', '-config', 'openssl.cnf', '-section', signer, '-queryfile', 'query'], { cwd: 'evidence', stdio: 'pipe' }));
}).listen(0, '127.0.0.1');
await once(authority, 'listening');
/** Runs a command that asks the authority, which must stay free to answer. */
const stamp = (...words) => promisify(execFile)('../graven', ['timestamp', ...words], { cwd: 'evidence', env: { ...process.env, XDG_STATE_HOME: `${process.cwd()}/state` } });

run(`graven init --origin ledger.example/lab > old.vkey; graven init --store impostor --origin ledger.example/lab > impostor.vkey
  graven init --store notary --origin ledger.example/notary > notary.vkey; graven init --store holder --origin ledger.example/holder > holder.vkey
  echo 'a genuine letter' > letter.txt; echo 'a forged  letter' > other.txt; cp -a graven-data twin
  graven put note other.txt; graven put note letter.txt; graven checkpoint > kept.checkpoint
  graven --store twin put note letter.txt; graven --store twin put note other.txt; graven --store twin checkpoint > twin.checkpoint
  graven --store impostor put note letter.txt; graven --store impostor prove note --out impostor.proof
  graven prove note --out before.proof; cp -a graven-data quantum; graven keygen safe --type ml-dsa-44 --out safe.skey > safe.vkey
  for change in '--add @safe.vkey --remove log' --new-keys; do
    rm -f next.proposal; graven --store quantum authority propose $change --out next.proposal
    graven authority sign next.proposal --sign safe.skey; graven --store quantum authority apply next.proposal
  done
  graven --store quantum key handover --out quantum.handover; graven --store quantum prove note --out quantum.proof
  graven key rotate; graven key > log.vkey; graven retention set people --encrypt
  graven put secret letter.txt --class people; graven get secret --value-key > secret.key
  graven put second letter.txt --class people --data-subject ann; graven get second --value-key > second.key
  graven events set people --class people --subject-field user; printf '{"user":"p-%s"}\\n' 1 2 3 4 | graven events add people -
  graven list events/people/ | grep -o 'events/people/2[^[:space:]]*' > shared.name
  graven get $(cat shared.name) > shared.txt; graven get $(cat shared.name) --value-key > shared.key; sed s/p-2/p-9/ shared.txt > unshared.txt
  graven sql "CREATE TABLE plain (id int PRIMARY KEY, note text); INSERT INTO plain VALUES (1, 'pears')"
  graven sql "CREATE TABLE hidden (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who'); INSERT INTO hidden VALUES (1, 'Ada')"
  echo '{"time":"2027-03-01T05:00:00Z","user":"u-1"}' | graven events add app -
  graven keygen ann --out ann.skey > ann.vkey; graven keygen bob --type ml-dsa-44 --out bob.skey > bob.vkey
  graven policy set --key ann=@ann.vkey --key bob=@bob.vkey
  for who in ann bob; do graven put by/$who letter.txt --actor $who --sign $who.skey -o json > $who.receipt; done
  printf 'log %s\\nlog %s\\nquorum none\\n' "$(head -n 1 log.vkey)" "$(head -n 1 notary.vkey)" > logs`);
const witness = await start('witness', '--dir', at('witness'), '--logs', at('logs'), '--name', 'witness.example/w1', '--listen', '127.0.0.1:0');
const [ann, bob] = ['ann', 'bob'].map((who) => JSON.parse(read(`${who}.receipt`)).seq);
const kept = read('kept.checkpoint').split('\n')[1];
for (const log of ['log', 'notary']) write(`${log}.policy`, `log ${read(`${log}.vkey`).split('\n')[0]}\nwitness w1 ${witness.vkeys[0]} ${witness.url}\ngroup all all w1\nquorum all\n`);
write('witness.vkey', witness.vkeys[0]);
run('graven witnesses set log.policy; graven --store notary witnesses set notary.policy --wait');
const notary = await serve(at('notary'));
await stamp('set', '--tsa', `http://127.0.0.1:${authority.address().port}`, '--tsa-root', 'root.pem');
await stamp('now');
signer = 'ec';
await stamp('renew');
await stamp('renew', '--hash', 'sha512');
authority.close();
const subjects = ['note', 'nothing', `note --at ${kept - 1}`, '--history note', '--list by/', '--count by/', `--record ${ann}`, `--record ${ann} --op 0`, `--consistency ${kept}`, '--transition 2'];
run(`graven anchor set --log ${notary.url} --log-vault main --anchor-key @notary.vkey; graven anchor now
  ${subjects.map((words, i) => `graven prove ${words} --stamped --anchored --out timed${i}.proof`).join('\n')}
  graven evidence note --out note.ers; graven evidence secret --out secret.ers; graven prove note --stamped --armor --out mail.txt
  graven timestamp off; graven anchor off`);
const lab = await serve(at('graven-data'));
const remote = `graven --server ${lab.url} --vkey @log.vkey`;
run(`${subjects.map((words, i) => `${remote} prove ${words} --out plain${i}.proof`).join('\n')}
  ${remote} prove secret --out secret.proof; ${remote} prove $(cat shared.name) --out shared.proof; ${remote} key handover --out handover.proof
  ${remote} prove --record ${ann} --signed --out ann.proof; ${remote} prove --record ${bob} --signed --out bob.proof
  for table in plain hidden; do curl -sfG -H "Authorization: Bearer $GRAVEN_TOKEN" --data-urlencode "query=SELECT * FROM $table" ${lab.url}/sql/main/proof > $table.rows; done
  graven --store holder retention set people --encrypt
  graven --store holder fetch ${lab.url} note --vkey @log.vkey; graven --store holder fetch ${lab.url} secret --class people
  for key in note secret; do graven --store holder prove $key --custody --out $key.custody; done`);
await lab.stop();
run(`graven prove note --cosigned --out cosigned.proof
  graven export package --audit-package --prefix note; graven export unsigned --audit-package --prefix note --unsigned
  graven export person --audit-package --data-subject ann --with-log; graven events search app --prove events
  cp -a package changed; cp other.txt "$(ls changed/files/*/* | tail -n 1)"; cp -a events thinned; : > thinned/matches.jsonl
  zip -qr package.zip package; (cd changed; zip -qr -fz -0 ../changed.zip .); mkdir papers; cp letter.txt papers`);

// In CRLF form, each document has a CR at the end of its first MiB, where the page splits it.
for (const [name, ending] of [['unix', '\n'], ['windows', '\r\n']]) write(`${name}.txt`, `${'x'.repeat((1 << 20) - 1)}${ending}last${ending}`);
run(`graven init --store office --origin ledger.example/office > office.vkey; graven --store office retention set people --encrypt
  graven --store office put unix.txt unix.txt --class people; graven --store office put windows.txt windows.txt
  printf '\\357\\273\\277a,b\\r\\n' > sheet.csv; graven --store office put sheet.csv sheet.csv
  graven --store office sql "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"
  graven --store office export texts --audit-package; zip -qr -ll lf.zip texts; unzip -q lf.zip -d lf
  echo a,b > "$(ls lf/texts/files/*/*sheet*)" # as dos2unix leaves it
  checkout() { git init -q $1.git; git -C $1.git --work-tree=../$1 -c core.autocrlf=false add .; git -C $1.git -c core.autocrlf=true checkout-index -a --prefix=../crlf-$1/; }
  for name in texts package changed events; do checkout $name; done
  for name in package changed; do cp -a $name open-$name; echo Ann > "open-$name/.~lock.trail.csv#"; done`);

forge('plain0.proof', 'forged.proof', '"size":17', '"size":18');
forge('plain0.proof', 'future.proof', 'graven-proof 1', 'graven-proof 9');
forge('plain4.proof', 'forged-list.proof', 'by/ann', 'by/amy');
forge('handover.proof', 'forged-handover.proof', '"threshold":1', '"threshold":2');
forge('cosigned.proof', 'forged-mldsa.proof', ...badSignature(3244));
forge('cosigned.proof', 'forged-witness.proof', ...badSignature(104));
write('forged.rows', read('plain.rows').replace('pears', 'plums'));
write('forged-hidden.rows', read('hidden.rows').replace('Ada', 'Eve'));
forge('timed0.proof', 'unsupported.proof', /^support .*\n/m, '');
forgeLine('timed0.proof', 'forged-stamp.proof', 'stamp', (raw) => flipped(raw, -1));
forgeLine('timed0.proof', 'forged-path.proof', 'path', (raw) => flipped(raw, 0));
forgeLine('timed0.proof', 'forged-anchor.proof', 'anchor', (raw) => raw.replace(/(?<=^extra ).*/m, (entry) => btoa(atob(entry).replace('"time":"20', '"time":"19'))));
forge('note.custody', 'grafted.custody', /^proof .*/m, `proof ${btoa(read('plain0.proof').concat('\xe2\x80\x94 x AAAAAAAA\n'))}`);
forge('plain0.proof', 'forged-signature.proof', ...badSignature(92));
forge('before.proof', 'forged-before.proof', ...badSignature(92));
forge('quantum.handover', 'forged-quantum.handover', /(?<="sig":"[^"]{3000})[^"]/, (c) => (c === 'A' ? 'B' : 'A'));
write('mailed.handover', readFileSync(at('handover.proof'), 'utf8').replaceAll('—', '-'));
write('resigned.proof', read('impostor.proof') + /^\xe2\x80\x94 \S+ \S{92}\n/m.exec(read('plain0.proof'))[0]);
write('longer.txt', 'a longer forged letter\n');
const middle = atob(read('middle.pem').replace(/-.*-|\s/g, ''));
forgeLine('timed0.proof', 'forged-certificate.proof', 'stamp', (raw) => raw.replace(middle, () => flipped(middle, -1)));
const leaf = createHash('sha256').update('a genuine letter\n').digest('latin1');
write('forged-tree.ers', read('note.ers').replace(leaf, () => flipped(leaf, 0)));
write('backdated.ers', read('note.ers').replace(/20(?=\d{12}Z)/, '19'));
write('forged.ers', flipped(read('note.ers'), -1));

const LOG = '--vkey @log.vkey';
const [origin, custody] = [`${vectors}/origin`, `${vectors}/custody`];

/* Each case has the colour of the page, the exit code of the command, its arguments, and what the page must say. */
const proofs = [
  ...subjects.map((_, i) => ['green', 0, `plain${i}.proof ${LOG}`]),
  ['red', 1, `forged.proof ${LOG}`], ['red', 1, `forged-list.proof ${LOG}`], ['amber', 1, `impostor.proof ${LOG}`, 'cannot tell that from a forgery'],
  ['green', 0, `plain0.proof ${LOG} --value letter.txt --subject note --min-size 5`, 'The document matches'],
  ['green', 0, `plain6.proof ${LOG} --value letter.txt`, 'The document matches'],
  ['green', 0, `plain2.proof ${LOG} --subject past:${kept - 1}:note`], ['green', 0, `plain4.proof ${LOG} --subject list:{"prefix":"by/"}`],
  ['red', 1, `plain0.proof ${LOG} --value other.txt`], ['red', 1, `plain1.proof ${LOG} --value letter.txt`],
  ['amber', 1, `plain0.proof ${LOG} --subject other`, 'but you expect'], ['amber', 1, `plain0.proof ${LOG} --min-size 100000`, 'rolled back'],
  ['amber', 2, `plain0.proof ${LOG} --subject record:x`], ['amber', 2, 'plain0.proof', 'Enter the verifier key'], ['amber', 2, 'plain0.proof --vkey @witness.vkey'],
  ['amber', 1, 'plain0.proof --vkey @notary.vkey', 'your verifier key is for'], ['amber', 1, `letter.txt ${LOG}`, 'is not evidence'], ['amber', 1, `root.der ${LOG}`, 'is not evidence'],
  ['amber', 7, `future.proof ${LOG}`, 'unknown version'],

  ['amber', 2, `secret.proof ${LOG} --value letter.txt`, 'enter its value key'],
  ['green', 0, `secret.proof ${LOG} --value letter.txt --value-key @secret.key`, 'The document matches'],
  ['red', 1, `secret.proof ${LOG} --value other.txt --value-key @secret.key`],
  ['amber', 1, `secret.proof ${LOG} --value letter.txt --value-key @second.key`, 'belongs to another value'],
  ['green', 0, `shared.proof ${LOG} --value shared.txt --value-key @shared.key`, 'The document matches'], ['red', 1, `shared.proof ${LOG} --value unshared.txt --value-key @shared.key`],
  ['green', 0, `plain.rows ${LOG}`, 'pears'], ['red', 1, `forged.rows ${LOG}`], ['green', 0, `hidden.rows ${LOG}`, 'Ada'], ['red', 1, `forged-hidden.rows ${LOG}`, 'row 1 does not match'],
];

const keys = [
  ['green', 0, `ann.proof ${LOG} --signer @ann.vkey`, 'was signed with'], ['green', 0, `bob.proof ${LOG} --signer @bob.vkey`, 'was signed with'], ['amber', 1, `ann.proof ${LOG} --signer @bob.vkey`, 'do not accept'],
  ['green', 0, 'handover.proof --vkey @old.vkey', 'key is now'], ['red', 1, 'forged-handover.proof --vkey @old.vkey'], ['amber', 1, 'plain0.proof --vkey @old.vkey', 'add its handover'],
  ['green', 0, 'plain8.proof --vkey @old.vkey --handover handover.proof --old kept.checkpoint', 'are unchanged'],
  ['red', 1, 'plain8.proof --vkey @old.vkey --handover handover.proof --old twin.checkpoint', 'two histories'],
  ['amber', 1, 'plain0.proof --vkey @impostor.vkey --handover handover.proof', 'has not signed the handover'],
  ['green', 0, 'quantum.handover --vkey @old.vkey', 'key is now'], ['green', 0, 'quantum.proof --vkey @old.vkey --handover quantum.handover'],
  ['red', 1, 'forged-quantum.handover --vkey @old.vkey', 'valid signatures'],
  ['green', 0, `${origin}/handover --vkey @${origin}/old.vkey --old ${origin}/recovered`, 'survived'], ['red', 1, `${origin}/handover --vkey @${origin}/old.vkey --old ${origin}/lost`, 'were lost'],
  ['red', 1, `${origin}/handover-wrong-root --vkey @${origin}/new.vkey`], ['green', 0, `${origin}/signed --vkey @${origin}/new.vkey`],

  ['green', 0, `cosigned.proof ${LOG} --cosigner @log.vkey`, 'ledger.example/lab cosigned'], ['red', 1, `forged-mldsa.proof ${LOG} --cosigner @log.vkey`],
  ['amber', 1, `plain0.proof ${LOG} --cosigner @log.vkey`, 'no cosignature'], ['amber', 2, `cosigned.proof ${LOG} --cosigner @ann.vkey`],
  ['green', 0, 'cosigned.proof --policy log.policy', 'meet the quorum'], ['red', 1, 'forged-witness.proof --policy log.policy'], ['amber', 1, 'plain0.proof --policy log.policy', 'quorum'],
  ['amber', 2, 'cosigned.proof --policy letter.txt', 'not a valid witness policy'],
];

const chains = [
  ['green', 0, `note.custody ${LOG}`, 'Not proven: link 2'], ['green', 0, `note.custody ${LOG} --holder @holder.vkey --value letter.txt --subject note`, 'each later vault'],
  ['amber', 1, `note.custody ${LOG} --holder @notary.vkey`, 'No link after the first'], ['red', 1, `note.custody ${LOG} --value other.txt`], ['red', 1, `grafted.custody ${LOG}`, 'not the custody record'], ['amber', 1, 'note.custody --vkey @impostor.vkey', 'forgery'],
  ['amber', 1, `secret.custody ${LOG}`, 'Choose the document'], ['green', 0, 'secret.custody --vkey @old.vkey --value letter.txt'], ['amber', 7, `${custody}/version-2.custody --vkey @${custody}/origin.vkey`],
  ...['copies', 'reference', 'encrypted'].map((name) => ['green', 0, `${custody}/${name}.custody --vkey @${custody}/origin.vkey --value ${custody}/value.txt`]),
];

const times = [
  ...subjects.map((_, i) => ['green', 0, `timed${i}.proof ${LOG} --tsa-root root.pem`, `according to CN=${[1, 4, 5].includes(i) ? 'Second' : 'First'} authority,O=Example`]),
  ['green', 0, `mail.txt ${LOG}`, 'its time was not checked'], ['amber', 1, `timed0.proof ${LOG} --tsa-root impostor.pem`, 'a root that you trust'], ['amber', 2, `timed0.proof ${LOG} --tsa-root root.key`],
  ['red', 1, `forged-stamp.proof ${LOG} --tsa-root root.pem`], ['red', 1, `forged-path.proof ${LOG}`], ['red', 1, `unsupported.proof ${LOG}`, 'the support'],
  ['green', 0, `timed0.proof ${LOG} --anchor-key @notary.vkey --anchor-clock`, 'according to the log ledger.example/notary'],
  ['green', 0, `timed0.proof ${LOG} --anchor-policy notary.policy`, 'quorum of your anchor policy: w1'],
  ['amber', 1, `timed0.proof ${LOG} --anchor-key @holder.vkey`, 'forged anchor'], ['red', 1, `forged-anchor.proof ${LOG} --anchor-key @notary.vkey`],
  ['green', 0, `${vectors}/anchors/absent.proof --vkey @${vectors}/anchors/log.vkey --anchor-key @${vectors}/anchors/anchor.vkey`, 'proves no time'],

  ['green', 0, 'note.ers --value letter.txt --tsa-root root.der', '3, including renewals'], ['green', 0, 'secret.ers --value letter.txt --value-key @secret.key --tsa-root root.pem'],
  ['amber', 2, 'note.ers --value letter.txt', 'choose the root certificate'], ['amber', 1, 'note.ers --value other.txt --tsa-root root.pem', 'changed or forged'],
  ['red', 1, 'forged.ers --value letter.txt --tsa-root root.pem', 'signature is wrong'], ['red', 1, 'backdated.ers --value letter.txt --tsa-root root.pem', 'other content'],
];

const packages = [
  ['green', 0, 'package --vkey @old.vkey --handover handover.proof --tsa-root root.pem --min-size 5', 'has stamped every value'], ['green', 0, `person ${LOG}`, 'genuine This package contains the records of the person'],
  ['red', 1, `changed ${LOG}`], ['amber', 1, `package ${LOG} --tsa-root impostor.pem`, 'a root that you trust'], ['amber', 1, `package ${LOG} --min-size 100000`, 'rolled back'], ['amber', 1, 'package --vkey @impostor.vkey', 'forgery'],
  ['amber', 1, `unsigned ${LOG}`, 'accept it below'], ['green', 0, `unsigned ${LOG} --allow-unsigned`, 'is not signed'], ['amber', 2, `papers ${LOG}`, 'not an audit package'],
  ['green', 0, `events ${LOG}`, 'matches.jsonl'], ['red', 1, `thinned ${LOG}`],
  ['amber', 1, `open-package ${LOG}`, 'while a document is open'], ['red', 1, `open-changed ${LOG}`, 'the file was changed'],
  ...['crlf-texts --vkey @office.vkey', 'lf/texts --vkey @office.vkey', `crlf-package ${LOG} --tsa-root root.pem`, `crlf-events ${LOG}`].map((line) => ['amber', 1, line, 'Line endings were converted']),
  ['red', 1, `crlf-changed ${LOG}`, 'the file was changed'],
];

/* Honest evidence that lacks an input is amber. The same lack must not hide a forgery. */
const OLD = '--vkey @old.vkey';
const gaps = [
  ...['plain6.proof', 'plain.rows', 'timed0.proof', 'ann.proof'].map((file) => ['amber', 1, `${file} ${OLD}`, 'add its handover']),
  ...['forged.proof', 'forged-list.proof', 'forged.rows', 'forged-hidden.rows', 'forged-path.proof', 'grafted.custody', 'changed'].map((file) => ['red', 1, `${file} ${OLD}`]),
  ['red', 1, `plain0.proof ${OLD} --value other.txt`, 'does not match'], ['red', 1, `forged-signature.proof ${LOG} --min-size 100000`, 'is wrong'], ['red', 1, `resigned.proof ${LOG}`, 'is wrong'],
  ['amber', 1, `before.proof ${OLD} --handover handover.proof`, 'has replaced'], ['red', 1, `forged-before.proof ${OLD} --handover handover.proof`, 'is wrong'],
  ['amber', 1, `plain0.proof ${OLD} --handover mailed.handover`, 'was reformatted'], ['red', 1, 'forged-handover.proof --vkey @impostor.vkey'],
  ['amber', 1, `plain8.proof ${LOG} --old kept.checkpoint`, 'may be forged'], ['red', 1, `plain8.proof ${OLD} --old twin.checkpoint`, 'show different histories'],
  ['red', 1, `forged-mldsa.proof ${OLD} --cosigner @log.vkey`, 'is wrong'],

  ...[`${LOG} --subject other`, `${LOG} --min-size 100000`, `${LOG} --cosigner @log.vkey`, '--policy log.policy'].map((lack) => ['red', 1, `plain0.proof ${lack} --value other.txt`, 'does not match']),
  ['amber', 1, `note.custody ${LOG} --subject other`, 'but you expect'], ['red', 1, `note.custody ${LOG} --holder @notary.vkey --value other.txt`, 'does not match'],
  ['red', 1, `changed ${LOG} --min-size 100000`], ['red', 1, `changed ${LOG} --tsa-root impostor.pem`],

  ['red', 1, `forged-stamp.proof ${LOG} --tsa-root impostor.pem`, 'signature is wrong'], ['red', 1, `forged-certificate.proof ${LOG} --tsa-root root.pem`, 'signature of the certificate'],
  ['red', 1, `forged-anchor.proof ${LOG} --tsa-root impostor.pem --anchor-key @holder.vkey`],
  ['amber', 1, 'note.ers --value letter.txt --tsa-root impostor.pem', 'a forger'], ['amber', 1, 'secret.ers --value letter.txt --tsa-root root.pem', 'value key'],
  ['red', 1, 'note.ers --value other.txt --tsa-root impostor.pem --unencrypted', 'not about this document'],
  ['red', 1, 'secret.ers --value other.txt --value-key @secret.key --tsa-root impostor.pem', 'not about this document'],
  ['red', 1, 'forged-tree.ers --value letter.txt --tsa-root root.pem', 'do not lead'], ['red', 2, 'forged.ers', 'signature is wrong'],
  ['red', 2, `secret.proof ${LOG} --value longer.txt`, 'another size'],
];

/* Damage in transit is amber for every kind of text file. Changed content is red, even in wrapped lines. */
const wrap = (raw) => raw.replace(/.{72}(?=.)/g, '$&\n');
const alter = (raw) => flipped(raw, raw.indexOf('\nproof ') + 200);
const transit = [
  ['amber', wrap, 'was reformatted'], ['amber', (raw) => raw.replace(/ (?=\S{72})/g, '\n')], ['amber', (raw) => raw.replaceAll('\n', ' \n'), 'was reformatted'],
  ['amber', (raw) => raw.replaceAll('\n', '\n\n'), 'was reformatted'], ['amber', (raw) => `${raw}Regards, Ann\n`, 'was reformatted'],
  ['amber', (raw) => raw.replaceAll('=', '=3D').replace(/.{71,73}[^=\n]{2}(?=.)/g, '$&=\n'), 'was reformatted'],
  ['amber', (raw) => raw.slice(0, 300), 'truncated'], ['amber', (raw) => raw.slice(0, -6), 'truncated'],
  ['red', alter, 'checksum'], ['red', (raw) => wrap(alter(raw)), 'checksum'], ['red', (raw) => raw.replace(/^proof .*\n/m, ''), 'checksum'],
].flatMap(([colour, change, words], i) => ['timed0.proof', 'note.custody', ...(colour === 'amber' ? ['plain0.proof'] : [])].map((file) => {
  write(`transit${i}-${file}`, change(read(file)));
  return [colour, 1, `transit${i}-${file} ${LOG}`, words];
}));

const fields = { subject: 'expected', value: 'document', holder: 'holders', 'allow-unsigned': 'unsigned' };

/** Gives the arguments of graven verify to the page, and returns its colour. A green page must have asked for all of them. Only the page has --unencrypted. */
async function onPage({ page, idle, text }, line) {
  const [file, ...options] = line.split(' --');
  await page.evaluate(() => ['vkey', 'policy'].forEach((id) => (document.getElementById(id).value = '')));
  await page.setInputFiles(statSync(at(file)).isDirectory() ? '#folder' : '#file', at(file));
  let complete = true;
  for (const [flag, value] of options.map((option) => option.split(' '))) {
    await idle();
    const id = fields[flag] ?? flag;
    const type = await page.locator(`#${id}`).evaluate((field) => {
      field.closest('details')?.setAttribute('open', '');
      return field.checkVisibility() && field.type;
    });
    if (!type) complete = false;
    else if (type === 'checkbox') await page.check(`#${id}`);
    else if (type === 'file') await page.setInputFiles(`#${id}`, at(value));
    else if (value.startsWith('@')) await page.setInputFiles(`#${id}-file`, at(value.slice(1)));
    else await page.fill(`#${id}`, value).then(() => page.keyboard.press('Enter'));
  }
  await idle();
  const [alarm, problem, result] = await Promise.all(['#alarm', '#problem', '#result'].map(text));
  const colours = [alarm && 'red', problem && (problem.startsWith('Not verified') && !problem.includes('✓') ? 'amber' : 'an error without a verdict'), result && (complete ? 'green' : 'green, without an input')];
  return { colour: colours.filter(Boolean).join(), said: alarm + problem + result };
}

const open = async ({ page, idle }, site = notary.url.replace('127.0.0.1', 'localhost')) => {
  await page.goto(`${site}/console/verify`);
  await idle();
};

async function compare(kit, cases) {
  await open(kit);
  await kit.context.setOffline(cases !== packages && cases !== gaps);
  const codes = run(cases.map(([, , line]) => `graven verify '${line.replace(' --unencrypted', '').replaceAll(' ', "' '")}' >/dev/null 2>&1 && echo 0 || echo $?`).join('\n')).split('\n');
  const disagreements = [];
  for (const [i, [expected, code, line, words = '']] of cases.entries()) {
    assert.equal(expected === 'green', code === 0, line);
    const { colour, said } = await onPage(kit, line);
    if (colour !== expected || Number(codes[i]) !== code || !said.includes(words)) disagreements.push(`${line}: exit ${codes[i]}, ${colour}: ${said.slice(0, 400)}`);
  }
  assert.deepEqual(disagreements, []);
}

story('the page agrees with the command: proofs, documents and rows', async (kit) => compare(kit, proofs));
story('the page agrees with the command: signers, handovers and witnesses', async (kit) => compare(kit, keys));
story('the page agrees with the command: time stamps, anchors and evidence records', async (kit) => compare(kit, times));
story('the page agrees with the command: chains of custody', async (kit) => compare(kit, chains));
story('the page agrees with the command: packages and event proofs', async (kit) => compare(kit, packages));
story('the page agrees with the command: a missing input hides no forgery', async (kit) => compare(kit, gaps));
story('the page agrees with the command: damage in transit is no alarm', async (kit) => compare(kit, transit));

story('evidence in archives, without WebCrypto, and after its expiry', async (kit) => {
  const expect = async (colour, line, words) => {
    const shown = await onPage(kit, line);
    assert.ok(shown.colour === colour && shown.said.includes(words), `${line}: ${shown.colour}: ${shown.said}`);
  };
  write('cut.zip', read('package.zip').slice(0, 5000));
  write('twice.zip', read('package.zip').replaceAll('package/README.txt', 'package/report.txt'));
  await open(kit, notary.site);
  await expect('green', `package.zip ${LOG}`, 'the times of stamps are not proven here');
  await expect('red', `changed.zip ${LOG}`, 'the file was changed');
  await expect('amber', 'cut.zip', 'it is incomplete');
  await expect('red', 'twice.zip', 'report.txt" twice');
  for (const line of [`timed0.proof ${LOG} --tsa-root root.pem`, 'note.ers --value letter.txt --tsa-root root.pem', `secret.proof ${LOG} --value letter.txt --value-key @secret.key`, `hidden.rows ${LOG}`]) {
    await expect('amber', line, 'only over HTTPS or on localhost');
  }
  await open(kit);
  await kit.page.clock.setFixedTime(Date.now() + 500 * 86_400_000);
  await expect('amber', 'note.ers --value letter.txt --tsa-root root.pem', 'expired');
});

story('a dropped package hides no added file, also over plain HTTP', async (kit) => {
  run(`mkdir letters; for i in $(seq 120); do echo $i > letters/$i.txt; done # a browser lists a hundred files at a time
    graven --store office import letters --prefix letters/; graven --store office export many --audit-package --prefix letters/
    for name in tilde shortcut locked missing; do cp -a many $name; done
    touch 'tilde/files/000001/~letter.pdf' shortcut/letter.lnk 'locked/~$trail.csv'; rm missing/checkpoint`);
  for (const [dir, where, words] of [
    ['many', '#result', 'Verified'], ['tilde', '#alarm', '~letter.pdf'], ['shortcut', '#alarm', 'letter.lnk'],
    ['locked', '#problem', 'while a document is open'], ['missing', '#alarm', 'checkpoint: the file is missing'],
  ]) {
    await open(kit, notary.site);
    await dropOn(kit.page, `${process.cwd()}/${at(dir)}`);
    await kit.sees('#chosen', dir);
    await kit.idle();
    await kit.page.setInputFiles('#vkey-file', at('office.vkey'));
    await kit.sees(where, words);
  }
});

story('the Verify page asks only for what the evidence needs, accessibly', async (kit) => {
  const { page, picture } = kit;
  await open(kit);
  for (const [name, line, asked] of [
    ['encrypted', `secret.proof ${LOG} --value letter.txt`, ['vkey', 'document', 'value-key']],
    ['timed', `timed0.proof ${LOG} --value letter.txt --tsa-root root.pem --anchor-key @notary.vkey`, ['vkey', 'document', 'tsa-root', 'anchor-key', 'anchor-clock']],
    ['custody', `note.custody ${LOG}`, ['vkey', 'document', 'holders']],
    ['record', 'note.ers --value other.txt --tsa-root root.pem', ['document', 'value-key', 'unencrypted', 'tsa-root']],
    ['package', `package.zip ${LOG} --min-size 5`, ['vkey', 'tsa-root']],
  ]) {
    await onPage(kit, line);
    assert.deepEqual(await page.locator('form > fieldset:visible').evaluateAll((groups) => groups.map((group) => group.elements[0].id)), asked);
    for (const [colorScheme, width] of [['dark', 340], ['light', 1200]]) {
      await assertUsableAt(page, name, width, colorScheme);
      await picture(`verify-${name}-${width}`, true);
    }
  }
  await onPage(kit, `plain0.proof ${LOG} --value other.txt`);
  await kit.press('Remove: Document');
  await kit.sees('#result .good', 'Verified');
  await page.locator('#vkey').pressSequentially('x');
  assert.equal(await kit.text('#result'), '');
});

story('no tick stands on a page whose value failed', async ({ page, resume, visit, sees, idle, red }) => {
  const server = await serve(at('graven-data'));
  const assertNoTick = async () => {
    await idle();
    assert.doesNotMatch(await page.locator('main').innerText(), /✓/);
    assert.equal(await page.locator('.good:visible').count(), 0);
  };
  await resume(server);
  await visit('trust');
  await page.fill('#vkey', read('log.vkey').split('\n')[0]);
  await page.keyboard.press('Enter');
  await visit('key?vault=main&key=note');
  await sees('#verdict.good', '✓');

  const refuse = (route) => route.fulfill({ status: 500, json: { code: 'data_loss', message: 'the block is damaged' } });
  await page.route(/\/Get$|\/records\/main\//, refuse);
  await page.route('**/Prove', (route) => (route.request().postDataJSON().values ? refuse(route) : route.continue()));
  for (const path of ['key?vault=main&key=note', 'tables?vault=main&table=plain', 'row?vault=main&table=plain&id=a1']) {
    await visit(path, () => sees('#problem', 'the block is damaged'));
    await assertNoTick();
  }
  await visit(`record?vault=main&seq=${ann}`);
  await page.getByRole('button', { name: 'Show', exact: true }).first().click();
  await sees('#problem', 'the block is damaged');
  await assertNoTick();

  await page.unrouteAll();
  await page.getByRole('button', { name: 'Show', exact: true }).first().click();
  await sees('#verdict.good', '✓');
  await tamperWith(server)(page, 'Get', (said) => ({ ...said, value: btoa('a forged  letter\n') }));
  await visit('key?vault=main&key=note', () => red('do not match'));
  await assertNoTick();
  await visit('verify');
  await server.stop();
});
