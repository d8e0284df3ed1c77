package main

// sampledHints is how many of the cases make test runs.
const sampledHints = 8

// hintCases lists the hints that TestHintsWork follows. tsa and root are the URL and the certificate of an authority.
func hintCases(tsa, root string) []hintCase {
	const (
		person    = "g retention set staff --encrypt; g put p a.txt --class staff --data-subject ann; "
		keygen    = "graven keygen --type recovery --out recovery.key >recovery.pub; "
		saved     = keygen + person + "graven backup copy --store 'my store' --recovery-key recovery.pub; "
		noKeyring = saved + "rm -r 'my store/vaults/hr/meta/keys/data'"
		// Only hr is lost, so that the test can still compare the vault main.
		lost     = saved + "rm -r 'my store/vaults/hr'; "
		restored = lost + "g restore copy --recovery-key recovery.key; "
		keyFiles = "DIR copy PRIVATE_KEY_FILE recovery.key PUBLIC_KEY_FILE recovery.pub"
		damage   = "sed -i s/hello/jello/ 'my store'/vaults/hr/blocks/open/*.blk"
		damaged  = "graven backup copy --ledger-only --store 'my store'; " + damage
	)
	authority := "URL " + tsa + " FILE " + root
	one := func(begins ...string) []string { return begins }
	return []hintCase{
		// These hints make the first command succeed.
		{first: `g sql "CREATE TABLE p (id int PRIMARY KEY) WITH (class = 'people')"`, follow: one("graven retention set")},
		{setup: damaged, first: "g get a", follow: one("graven repair"), fill: "BACKUP copy"},
		{setup: noKeyring, first: "g get p", follow: one("graven keyring restore"), fill: keyFiles},
		{first: "graven --store 'new store' --vault hr put a a.txt", follow: one("graven init")},
		{setup: damaged, first: "graven check --store 'my store'", follow: one("graven repair"), fill: "BACKUP copy"},
		// These show something, or replace the first command.
		{setup: person + "g shred --data-subject ann --reason asked", first: "g get p", follow: one("graven show"), shows: "shred"},
		{
			setup: person + damage, first: "g check", follow: one("sh"), shows: "plaintext outside",
			more: " || true", then: `grep -rq hello rescued/plain; ! grep -rq hello 'my store'; echo plaintext outside`,
		},
		{setup: `mkdir "Ann's files"; cp a.txt "Ann's files/b"`, first: `g put docs "Ann's files"`, follow: one("graven import"), then: "g get b", shows: "hello"},

		// More that make the first command succeed.
		{first: "g put b a.txt --class people", follow: one("graven retention set")},
		{first: "g put b a.txt --class people --data-subject ann", follow: one("graven retention set")},
		{first: "g append a.txt --class people", follow: one("graven retention set")},
		{setup: "mkdir d; cp a.txt d", first: "g import d --class people", follow: one("graven retention set")},
		{first: "g retention bind people --prefix p/", follow: one("graven retention set")},
		{first: "g retention bind people --prefix p/ --subject-segment 2", follow: one("graven retention set")},
		{setup: "g retention set people", first: "g retention bind people --prefix p/ --subject-segment 2", follow: one("graven retention set")},
		{first: "g events set app --class people", follow: one("graven retention set"), fill: "PERIOD 1y"},
		{first: "graven --store 'my store' --vault sales put a a.txt", follow: one("graven vault create")},
		{setup: damaged, first: "g check", follow: one("graven repair"), fill: "BACKUP copy"},
		{setup: damaged, first: "g backup second --ledger-only", follow: one("graven repair"), fill: "BACKUP copy"},
		{setup: keygen + person + "g keyring backup copy --recovery-key recovery.pub; rm -r 'my store/vaults/hr/meta/keys/data'", first: "g check", follow: one("graven keyring restore"), fill: keyFiles},
		{setup: person, first: "g keyring rotate --new-master-key-file 'new key'", follow: one("(set -C")},
		{setup: person, first: "graven backup copy --store 'my store'", follow: one("graven keygen", "graven backup"), shows: "keys: the signing keys"},
		{setup: keygen + person, first: "g status --check", follow: one("graven backup"), fill: keyFiles},
		{setup: saved + "g put q a.txt --class staff --data-subject bob", first: "g status --check", follow: one("graven backup")},
		{setup: saved + "echo x >'my store/recovery-key.json'", first: "graven backup copy --store 'my store'", follow: one("graven backup"), fill: keyFiles},
		{setup: keygen, first: "graven backup copy --take-over --store 'my store'", follow: one("graven backup"), fill: keyFiles},
		{setup: lost + "g restore copy --ledger-only", first: "g get p", follow: one("graven keyring restore"), fill: keyFiles},
		{setup: restored, first: "g put b a.txt", follow: one("graven adopt")},
		{setup: restored, first: "g hold place suit --key a --reason court", follow: one("graven adopt")},
		{
			setup: restored + "g adopt --nothing-newer; g hold confirm; g shred --data-subject ann --reason asked; cp -R 'my store' moved",
			first: "graven backup copy --store moved", follow: one("graven backup"),
			more: " || { mv 'my store' away; graven backup copy --take-over --store moved; mv away 'my store'; }", // the hint's first step
		},
		{
			setup: "g retention approvers ann bob; " + person, first: "g shred --data-subject ann --reason asked --actor ann",
			follow: one("graven retention approve"), more: " --actor bob",
		},
		{first: "g retention bind people --table t --subject-column name", follow: one("graven retention set")},
		{first: "g events set app --subject-field user --class people", follow: one("graven retention set"), fill: "PERIOD 1y"},
		{setup: noKeyring, first: "g put q a.txt --class staff --data-subject ann", follow: one("graven keyring restore"), fill: keyFiles},
		{first: "g timestamp now", follow: one("graven timestamp set"), fill: authority},
		{first: "g prove a --stamped --out a.proof", follow: one("graven timestamp set", "graven timestamp now"), fill: authority},
		{first: "g evidence a --out a.ers", follow: one("graven timestamp set", "graven timestamp now"), fill: authority},
		{setup: "g timestamp set --tsa " + tsa + " --tsa-root " + root, first: "g evidence a --out a.ers", follow: one("graven timestamp now")},
		{setup: "g timestamp set --tsa " + tsa + " --tsa-root " + root, first: "g prove a --stamped --out a.proof", follow: one("graven timestamp now")},
		{
			first: "graven vault remove hr --store 'my store' --reason done", follow: one("graven vault close"),
			fill: "@FILE @sales.vkey", setup: "graven vault create sales --store 'my store' >sales.vkey",
		},

		// More that show something, or replace the first command.
		{first: "g search a", follow: one("graven list"), fill: "TEXT a", shows: "a\n"},
		{first: "g find a", follow: one("graven list"), shows: "a\n"},
		{first: "g login", follow: one("graven help remote"), shows: "GRAVEN_TOKEN"},
		{setup: person, first: "g shred ann", follow: one("graven shred"), shows: "1 value"},
		{setup: lost, first: "g restore copy", follow: one("graven restore"), fill: keyFiles, then: "g get p", shows: "hello"},
		{setup: saved, first: "g keyring backup copy", follow: one("graven backup"), fill: keyFiles, shows: "keys: the signing keys"},
		{
			setup: restored + "g adopt --nothing-newer", first: "graven backup second --store 'my store'", follow: one("graven hold confirm"),
			then: "g retention list | grep -q 'lost legal holds' || echo confirmed", shows: "confirmed",
		},
		{first: "g import a.txt", follow: one("graven put"), then: "g get a.txt", shows: "hello"},
		{first: "g put a.txt </dev/null", follow: one("graven put"), then: "g get a.txt", shows: "hello"},
		{setup: keygen, first: keygen, follow: one("grep -o"), more: " >recovery.pub", then: "g backup copy --recovery-key recovery.pub", shows: "keys:"},
		{first: "g init", follow: one("graven key"), more: " >again.vkey", then: "head -n 1 again.vkey | cmp - hr.vkey && echo same", shows: "same"},
		{first: "g get b", follow: one("graven list"), shows: "a\n"},
		{first: "g show 99", follow: one("graven log"), shows: "3"},
		{setup: "g put a a.txt --id once", first: "g put b a.txt --id once", follow: one("graven show"), shows: "once"},
		{setup: `g put "Ann's file" a.txt`, first: `g put "Ann's file" a.txt --if-absent`, follow: one("graven history"), shows: "sha256:5891"},
		{first: "g sql SELECT 1", follow: one("graven sql"), shows: "1"},
		{setup: "echo '{}' | g events add app", first: "g events search web", follow: one("graven events list"), shows: "app"},
		{setup: "printf '%%PDF-1.4 \\0' >x.pdf", first: "g events add app x.pdf", follow: one("graven put"), fill: "KEY x FILE x.pdf", then: "g get x", shows: "%PDF"},
		{
			setup: person + "g hold place suit --data-subject ann --reason court", first: "g shred --data-subject ann --reason asked",
			follow: one("graven hold list"), shows: "suit",
		},
		{setup: "g hold place suit --key a --reason court", first: "g hold release case --reason done", follow: one("graven hold list"), shows: "suit"},
		{setup: "g retention set staff; g retention bind staff --prefix p/", first: "g retention unbind --prefix q/", follow: one("graven retention list"), shows: "p/"},
		{setup: "g retention set staff", first: "g dispose --class stuff", follow: one("graven retention list"), shows: "staff"},
		{setup: "g grant ann --role read", first: "g grant revoke anne", follow: one("graven grant list"), shows: "ann"},
		{first: "g grant ann", follow: one("graven grant ann"), then: "g grant list", shows: "ann"},
		{first: "g prove a --out a.proof", follow: one("graven verify"), fill: "@FILE @hr.vkey", shows: "verified"},
		{setup: "graven vault close hr --store 'my store'", first: "g put b a.txt", follow: one("graven policy"), shows: "closed"},
		{setup: "g sql 'CREATE TABLE orders (id int PRIMARY KEY)'", first: "g log --table order", follow: one("graven log"), shows: "orders"},
		{first: "g export out --prefix b", follow: one("graven list"), shows: "a\n"},
		{setup: keygen + person + "g keyring backup keys --recovery-key recovery.pub", first: "g keyring forget key", follow: one("graven keyring status"), shows: "keys"},
		{first: "g reads", follow: one("graven policy set"), then: "g policy", shows: "strict"},
		{setup: "g backup copy --ledger-only", first: "graven --store copy --vault hr get a", follow: one("graven restore"), more: " --ledger-only", fill: "NEWDIR new", then: "graven --store new --vault hr get a", shows: "hello"},
		{setup: "echo '#' >>'my store/vaults/hr/rescue.sh'", first: "g check", follow: one("graven rebuild"), then: "g check 2>&1 | wc -l", shows: "1"},
	}
}
