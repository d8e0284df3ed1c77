package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

const loadSample = "id,name,zip,price,born\n1,Müller,01234,12.50,2021-03-04\n2,\"plum, dried\",20095,-1234.56,2020-12-31\n3,\"a \"\"b\"\"\",80331,,1999-01-15\n"

// TestLoadForms loads the same rows from every form, into a new table and into one that exists.
func TestLoadForms(t *testing.T) {
	t.Parallel()
	const german = "ID;Name;ZIP;Price;Born;\n1;Müller;01234;12,50;04.03.2021;\n;;;;;\n2;plum, dried;20095;-1.234,56;31.12.2020;\n3;\"a \"\"b\"\"\";80331;;15.1.1999;\n"
	forms := map[string]string{
		"cr": strings.ReplaceAll(loadSample, "\n", "\r"), "german": german, "sep": "sep=;\r\n" + german, "joined": strings.Replace(german, ";;;;;\n", "\uFEFFID;Name;ZIP;Price;Born;\n", 1),
		"currency": strings.NewReplacer("12,50", "12,50 €", "-1.234,56", "-1.234,56\u00a0€").Replace(german),
		"title":    "Orders, all;;;;;\nPrinted on:;2021-03-04;;;;\n\n" + german, "utf-16": inputForms(loadSample)["utf-16le"], "mark": "\uFEFF" + loadSample,
		"tsv":    "id\tname\tzip\tprice\tborn\n1\tMüller\t01234\t12.50\t3/4/2021\n2\tplum, dried\t20095\t-1,234.56\t12/31/2020\n3\ta \"b\"\t80331\t\t1/15/1999",
		"padded": strings.ReplaceAll(strings.ReplaceAll(loadSample, ",", ", "), ",  ", ", "),
		"jsonl": `{"id":1,"name":"M\u00fcller","zip":"01234","price":12.50,"born":"2021-03-04"}` + "\n\n" +
			`{"born":"2020-12-31","id":2,"name":"plum, dried","zip":"20095","price":-1234.56}` + "\n" + `{"id":3,"name":"a \"b\"","zip":"80331","born":"1999-01-15"}`,
	}
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE TABLE old (born date, price numeric, zip text, name text, id int PRIMARY KEY)")
	for form, text := range forms {
		if testing.Short() && form != "title" && form != "jsonl" {
			continue
		}
		s.wantRun(text, []string{"load", "new", "-", "--create"}, cli.ExitOK, "loaded 3 rows", "(id bigint, name text, zip text, price numeric, born date)")
		s.wantRun(text, []string{"load", "old", "-"}, cli.ExitOK, "loaded 3 rows")
		const rows = "(id, name, zip, price, born) TO STDOUT CSV HEADER;"
		if got := s.ok("", "sql", "COPY new"+rows+"COPY old"+rows+"DROP TABLE new; TRUNCATE old"); got != loadSample+loadSample {
			t.Errorf("%s gives\n%s", form, got)
		}
	}
}

func TestLoadQuestions(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE TABLE t (id int, day date, at timestamptz, n numeric, tags text[], note text DEFAULT 'none')")
	s.ok("", "sql", "CREATE SCHEMA books; CREATE TABLE books.prices (n numeric(6,2))")
	for _, c := range []struct{ text, problem, flags, stored string }{
		{"id,day\n1,03/04/2021\n", `line 2, column "day": "03/04/2021" is ambiguous; set --date-order dmy or --date-order mdy`, "--date-order dmy", "2021-04-03"},
		{"id,day\n1,31/12/68\n", "--date-order", "--date-order dmy --first-year 1950", "1968-12-31"},
		{"id,day\n1,31/12/68\n2,1/1/99\n", "--first-year", "--first-year 2000", "2068-12-31"},
		{"id,day\n1,13/04/2021\n2,04/13/2021\n", "line 3, ", "", ""},
		{"id,day\n1,44259\n", "format the column as dates", "", ""},
		{"id,day\n1,2021-03-04 10:00\n", "would drop", "", ""},
		{"id,at\n1,2021-07-04 10:00\n", "--time-zone", "--time-zone Europe/Berlin", "08:00:00+00"},
		{"id;n\n1;1,234\n", "--decimal point or --decimal comma", "--decimal comma", "1.234"},
		{"id;n\n1;1.234\n", "--decimal", "--decimal comma", "1234"},
		{"id,n\n1,2\n2,n/a\n", `line 3, column "n"`, "--null n/a", `2,,,,,none`},
		{"id,n\n1,2\n2,3\nTotal,5\n", "--last-line 3", "--last-line 3", "2,,,3"},
		{"note;n\na;1,5\nb;2,5\nSumme;4,1\nStand: 31.03.2021;\n", "line 4: this row looks like a total", "--last-line 3", "2.5,,b"},
		{"day;n\n14.03.2021;1,5\n15.03.2021;2,5\n;4,0\n", "line 4: this row looks like a total", "", ""},
		{"note;n\na;1,5\nb;2,5\nSumme März;4,0\nc;1\nd;2\ne;3\nf;4\n", "line 4: this row looks like a total", "", ""},
		{"id;n\n1;1.204,50 €\n2;$5\n", `"1.204,50 €" and a value in $ are in one column`, "", ""},
		{"id,n\n1,19%\n", "percent sign", "--type n=numeric", "1,,,19"},
		{"id,note\n01234,x\n", "--type id=integer", "--type id=integer", "1234,"},
		{"id;note\n1;Gda\xf1sk\n", "line 2: the text is not UTF-8", "--encoding windows-1250", "Gdańsk"},
		{"i\x00d\x00\n\x001\x00", "line 1: the text is not UTF-8", "--encoding utf-16le", "1,"},
		{"\xff\xfei\x00d\x00\n\x001\x00\x3d\xd8\n\x00", "line 2: the text is not valid in the file's encoding", "", ""},
		{"id;n\n1,23457E+15;1\n", "has shortened", "", ""},
		{"id,n\n,kg\n1,2\n2,3\n", "--first-line 3", "--first-line 3", "1,,,2"},
		{"id,colour\n1,red\n", "--ignore", "--ignore colour", "1,,,,,none"},
		{"1,2021-03-04\n", "--no-header", "--no-header", "1,2021-03-04"},
		{"a,b\n1,x\n", "--columns", "--columns id,note", "1,,,,,x"},
		{"id,note\n1,\xcf\xf0\xe8\xe2\xe5\xf2\n", "--encoding", "--encoding windows-1251", "Привет"},
		{"id,note\n1,é\n2,\xe9\n", "line 3: ", "", ""},
		{"id\tnote\n1\t\"a\" b\n", "--quote none", "--quote none", `"""a"" b"`},
		{"id,note\n1,\"a\nb\"\n2\n", `line 4, column "note"`, "", ""},
		{"id\tnote\tn\n1\t\"\t2\n3\t\"\t4\n", "quotes join lines 2 to 3", "--quote none", `3,,,4,,""""`},
		{"id,n,note\r\n1,1,\"\r\n2,2,x\r\n3,3,\"\r\n", "quotes join lines 2 to 4", `--quote "`, "2,2,x\r\n3,3,"},
		{"id,note,tags\n1,\",\"\n", "--quote none", "", ""},
		{"id,note\n1,a,b\n", "line 2: the row has 3 values", "", ""},
		{`{"id":1,"note":"\ud83d"}`, "half of a character", "", ""},
		{`{"id":1,"id":2}`, "twice", "", ""},
		{`{"id":1,"tags":["a\"",null],"x":1}` + "\n" + `{"note":null}`, `"x"`, "--ignore x", `1,,,,"{""a\"""",NULL}",none` + "\n,,,,,\n"},
		{"// export\n{\"id\":1}", "line 1: expected one JSON object", "--first-line 2", "1,,,,,none"},
		{`[{"id":1}]`, "jq", "", ""},
		{"PK\x03\x04", "save the sheet as CSV", "", ""},
		{"\n", "empty", "", ""},
	} {
		s.wantRun(c.text, []string{"load", "t", "-"}, cli.ExitUsage, c.problem)
		if c.flags != "" && !testing.Short() {
			s.wantRun(c.text, append([]string{"load", "t", "-"}, strings.Fields(c.flags)...), cli.ExitOK)
			s.wantRun("", []string{"sql", "COPY t TO STDOUT CSV; TRUNCATE t"}, cli.ExitOK, c.stored)
		}
	}
	for _, day := range []string{"2021-03-28", "2021-10-31"} {
		s.wantRun("at\n"+day+" 02:30\n", []string{"load", "t", "-", "--time-zone", "Europe/Berlin"}, cli.ExitUsage, "where the clocks change")
		s.wantRun("at\n"+day+" 03:00\n", []string{"load", "t", "-", "--time-zone", "Europe/Berlin", "--dry-run"}, cli.ExitOK, "would load")
	}
	s.wantRun("n\n1.5\n", []string{"load", "prices", "-"}, cli.ExitUsage, "did you mean books.prices?")
	s.wantRun("n\n1.2300\n1.2391\n", []string{"load", "books.prices", "-"}, cli.ExitUsage, "line 3", "--round")
	s.wantRun("n\n1.2391\n", []string{"load", "books.prices", "-", "--round"}, cli.ExitOK)
	s.wantRun("", []string{"sql", "-o", "csv", "SELECT -n AS n, '-' || n AS t FROM books.prices"}, cli.ExitOK, "-1.24,'-1.24")
	for text, want := range map[string]string{
		"a;b\nWAHR;19%\nFALSCH;7%\n":                  `"19%" has a percent sign`,
		"a;b\nWAHR;1\nFALSCH;2\n":                     "(a boolean, b bigint)",
		"id,name,n\n1,Total SA,1\n2,b,2\n3,,3\n":      "(id bigint, name text, n bigint)",
		"price\n1,5\n2,25\n":                          "(price numeric)",
		"Unit Price (€),,On?\n1.5,x,TRUE\n":           `(unit_price numeric, column_2 text, "on" boolean)`,
		"phone,code,n\n+49 171 234,12E3,1\n":          "(phone text, code text, n bigint)",
		"name\nDoe, John\nRoe, Jane\n":                "--header-line",
		"a,b;c\nd,e;f\n":                              "--delimiter",
		"1,2\n3,4\n":                                  "--no-header",
		`{"a":"7","b":{},"c":"2021-03-04T10:00:00Z"}`: "(a text, b jsonb, c timestamp with time zone)",
	} {
		if _, _, stderr := s.run(strings.NewReader(text), "load", "new", "-", "--create", "--dry-run"); !strings.Contains(stderr, want) {
			t.Errorf("%q: expected %q in:\n%s", text, want, stderr)
		}
	}
	s.wantRun("a\n1\n", []string{"load", "new", "-"}, cli.ExitUsage, "--create")
	if code, _, stderr := runWords(t, "load", "t", "-", "--server", "no-url", "--trust-first-key"); code != cli.ExitUsage || !strings.Contains(stderr, "expected a URL") {
		t.Errorf("with --server: exit code %d: %s", code, stderr)
	}
}

// TestLoadRefusesDoubts also follows the advice of each error, which must let the load pass.
func TestLoadRefusesDoubts(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", `CREATE TABLE old (a numeric, b text); CREATE TABLE derived (a int, twice int GENERATED ALWAYS AS (2 * a) STORED);
		CREATE TABLE coarse (cents numeric(6,2), whole numeric(6), at timestamp(0), clock time(0), small real,
		count int, span interval, days date[], moments timestamp(0)[], instants timestamptz[], prices numeric(4,1)[])`)
	keys := func(n int) (text string) {
		for i := range n {
			text += fmt.Sprintf(`{"k%d":1}`+"\n", i)
		}
		return text
	}
	for _, c := range []struct{ words, text, said, advice string }{
		{"new", "\"a\" x,b\nc,d\ne,f\n", "line 1: this line has a misplaced quote", "--quote none"},
		{"new", "Mar 1 10:00:01 up\nMar 1 10:00:02 down\n", "like the values below", "--no-header"},
		{"new", "ann,a@example.com\nbob,b@example.com\n", "like the values below", "--no-header"},
		{"new", "package,release 1.2.0\nzlib,v1.2.13\n", "like the values below", "--header-line 1"},
		{"new", "ann,a@example.com\n", `found "a@example.com"`, "--no-header"},
		{"new", "a;b\nx;€1,759\n", "is ambiguous", "--decimal comma"},
		{"new", "A-1,pears\nA-20,plums\n", "like the values below", "--no-header"},
		{"new", "Ann,Kent\nBob,Essex\nCy,Kent\n", "like the values below", "--no-header"},
		{"new", "ann,n/a\nbob,3\n", "like the values below", "--header-line 1"},
		{"new", "ann,$5\nbob,$3\n", `found the value "$5"`, "--no-header"},
		{"new", "level=info msg=up\nlevel=warn msg=slow\n", "like the values below", "--no-header"},
		{"old --columns b", "ann\nbob\n", "--columns does not say", "--no-header"},
		{"old", "1,x\na,b\n2,y\n", "the line above it looks like data", "--header-line 2"},
		{"new", "id,note\r\n1,\"\r\n2,x\r\n3,12\"\r\n", "quotes join lines 2 to 4", "--quote none"},
		{"new", "item\tplace\nplums\t\"\nfigs\t\"\n", "quotes join lines 2 to 3", "--quote none"},
		{"new", "text\n\"\nhello\n\"\n", "each is a complete row", "--quote none"},
		{"new", "GET /a\nGET /b,c\n", "could be the header", "--no-header --delimiter none"},
		{"new --no-header", "GET /a\nGET /b,c\n", "1 of 2 values", "--delimiter none"},
		{"new", "a|b\n-+-\n1|x\n2|y\n", "1 of 2 values", "--first-line 3"},
		{"new", "a,b\n1,x\n2\n3,y\n", "leave out the complete row on line 4", ""},
		{"new", "a,b\n1,x\nend\n,\n", "footer", "--last-line 2"},
		{"new", "a,b\nx,y\nb,a\ny,x\n", "line 3: this row looks like another header", "--no-header --first-line 2"},
		{"new", "Report,\n\na,b\nx,y\nReport,\n\na,b\n", "line 7: this row looks like another header", ""},
		{"new", "word\nx\nword\n", "line 3: this row looks like another header", "--no-header --first-line 2"},
		{"new", "a\n2021-03-04T10:00:00.123456000+01\n2021-03-04T10:00:00.1234567Z\n", "line 3, ", "--round"},
		{"coarse", "at\n2021-03-04 23:59:59.6\n", "than the 0 that", "--round"},
		{"coarse", "clock\n23:59:59.6\n", "than the 0 that", "--round"},
		{"coarse", "cents\n0.239\n", "than the 2 that", "--round"},
		{"coarse", "whole\n2.5\n", "than the 0 that", "--round"},
		{"coarse", "small\n16777216\n16777217\n", "line 3, ", "--round"},
		{"coarse", "clock\n10:00:00-08:00\n", "has a date or a zone", ""},
		{"coarse", "clock\n10:00 CET\n", "has a date or a zone", ""},
		{"coarse", "clock\n2024-01-01 10:00:00\n", "has a date or a zone", ""},
		{"coarse", "count;span\n1;1,5 hours\n", "has a comma between digits", ""},
		{"coarse", "count,days\n1,{03/04/2021}\n", "is not written like 2021-03-04", ""},
		{"coarse", "count,days\n1,{2021-03-04 10:00}\n", "would drop", ""},
		{"coarse", "count,moments\n1,{2021-03-04 10:00+05}\n", "would drop", ""},
		{"coarse", "count,moments\n1,{2021-03-04 23:59:59.6}\n", "more precise", "--round"},
		{"coarse", "count,instants\n1,{2021-03-04 10:00}\n", "has no UTC offset", ""},
		{"coarse", `{"prices":[1.2,1.26]}`, "more precise", "--round"},
		{"coarse", "count,prices\n1,{012}\n", "may be a code", ""},
		{"coarse", "count,small\n25.000,1\n", "is ambiguous", "--decimal point"},
		{"new", "id,qty\n1,1.200\n2,900\n", "is ambiguous", "--decimal point"},
		{"new", "Customers, by city\n\nname,city\nann,Rome\nbob,Oslo\n", "may be a title", "--header-line 3"},
		{"new", "# by tool, version two\nname,city\nann,Rome\nbob,Oslo\n", "may be a title", "--header-line 2"},
		{"new", "List;;As of 05.01.2026\nName;Place;Zip\nA;Bonn;53111\nB;Kiel;24103\n", "like a row of units", "--header-line 2"},
		{"new --encoding windows-1252", "a,b\n1,Müller\n", "the file is UTF-8", ""},
		{"new", "key,value\nKey,Value\nsize,big\n", "looks like another header", "--no-header --first-line 2"},
		{"new", "n,a\nx,10\ny,20\n\nSource: census,\n", "or a footnote", "--last-line 4"},
		{"new", "id,price\n1,50¢\n2,2\n3,3\n", `"50¢" is not a number`, "--type price=text"},
		{"derived", "a,twice\n1,3\n", "is generated", "--ignore twice"},
		{"old --type a=text", "a\n1\n", "has the type numeric", ""},
		{"new", "a,b\n\"101,102\",1.5\n", "the number 101102", "--type a=text"},
		{"new --decimal point", "a,b\n\"101,102,103\",x\n", "the number 101102103", "--type a=bigint"},
		{"new", "a;b\n101,102;1,5\n", "the number 101.102", "--decimal comma"},
		{"new", "a;b\n101,102;x\n", "ambiguous", "--type a=text"},
		{"new", "a,b\n\"1,2\",x\n", "the number 1.2", "--decimal comma"},
		{"new", "a,b\n171 234 567,1.5\n", "the number 171234567", "--type a=text"},
		{"new", "a\n1.9\n1.10\n", "may be a version", "--type a=numeric"},
		{"new", "Phone\n555.0123\n", "may be a version or a code", "--type phone=text"},
		{"new", "a,b\n1,x\x00\n", "NUL character", ""},
		{"new", "a\n9\n(12)\n", "the number -12", "--type a=bigint"},
		{"new", "a,b\nx,n/a\ny,9\nz,100\n", `"n/a" is not a number`, "--null=n/a"},
		{"new", "a,b\nx,-\ny,-\nz,$9\n", `"-" is not a number`, "--null=-"},
		{"new", "a\n9\nNaN\n", `"NaN" is not a number`, "--null=NaN"},
		{"new", "a\n9\n100\nca. 50\n", `"ca. 50" is not a number`, "--type a=text"},
		{"new", "a\n31.12.2020\nunknown\n", `"unknown" is not a date`, "--null=unknown"},
		{"old", "a,b\n+49171,x\n", "the number 49171", "--type a=numeric"},
		{"old", `{"a":"192.168.100.200","b":"x"}`, "the number 192168100200", "--type a=numeric"},
		{"new", keys(1601), "line 1601: the file has more than 1600 columns", ""},
	} {
		words := "load " + c.words + " - --create --dry-run "
		s.wantRun(c.text, strings.Fields(words), cli.ExitUsage, c.said, c.advice)
		if c.advice != "" {
			s.wantRun(c.text, strings.Fields(words+c.advice), cli.ExitOK)
		}
	}
	const plain = `{"clock":"10:00 PM","span":"1 day, 2:00:00","days":["2021-03-04",null],"moments":["2021-03-04 10:00:01.0"],"prices":[0.5,1.20]}
		{"clock":"10:00:00+00:00"}
		{"clock":"10:00:00 UTC"}`
	s.wantRun(plain, strings.Fields("load coarse - --dry-run"), cli.ExitOK, "would load 3 rows")
	s.wantRun("a,b\n1,plain\n", strings.Fields("load new - --create --dry-run --encoding windows-1252"), cli.ExitOK)
	for text, want := range map[string]string{
		"a,b\nx,1.234\ny,900\n":                                                        "(a text, b numeric)",
		"a,b\nx,1.200\ny,900.000\n":                                                    "(a text, b numeric)",
		"a;b\nx;9,-\ny;100,-\n":                                                        "(a text, b numeric)",
		"name,city\r\r\nann,Rome\r\r\nbob,Oslo\r\r\n":                                  "would load 2 rows",
		"a,b\n1,\"x\ny, z\"\n":                                                         "(a bigint, b text)",
		"id\tcode\n1\t\"if x:\n\treturn\"\n":                                           "(id bigint, code text)",
		"a, b\n1, \"Lee, K\"\n2, \"Wu, J\"\n":                                          "(a bigint, b text)",
		"name,city\nAnn,Kent\nname,city\nBob,Kent\n":                                   "would load 2 rows",
		"a;b\n192.168.100.200;1,5\n":                                                   "(a text, b numeric)",
		"a,b\n192.168.100.200,1.234\n":                                                 "(a text, b numeric)",
		"a,b\nNan,Infinity\nInf,infinity\n":                                            "(a text, b text)",
		"a,b,c\n$9,+1.50,9.5\n100,(2.00),10.50\n":                                      "(a bigint, b numeric, c numeric)",
		"a,b\n\"1,234\",CHF 5.50\n\"2,000.50\",CHF -1\n":                               "(a numeric, b numeric)",
		"Phone,n\n+1.5551234,1\u00a0200\n":                                             "(phone text, n bigint)",
		"version,mobile_revenue\n2,1.5\n10,2.5\n":                                      "(version bigint, mobile_revenue numeric)",
		"release,tag\n1.2.10,1.2\n1.2.11,1.2.3\n":                                      "(release text, tag text)",
		"house,zip,dial,title\n12,01234,+49,1984\n14a,n/a,+1,Emma\n7,20095,+44,Dune\n": "(house text, zip text, dial text, title text)",
		"a,b\nx,\"$1,200\"\ny,$9\n":                                                    "(a text, b bigint)",
		keys(1600):                                                                     "would load 1600 rows",
	} {
		s.wantRun(text, strings.Fields("load new - --create --dry-run"), cli.ExitOK, want)
	}
}

// TestLoadResumes uses a table without a key, in which nothing else would notice a doubled row.
func TestLoadResumes(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE TABLE t (n int CHECK (n > 0))")
	file := saveFile(t, "t.csv", "")
	step := func(rows, flag string, code int, said, table string) {
		t.Helper()
		cli.Must(os.WriteFile(file, []byte("n\n"+strings.ReplaceAll(rows, " ", "\n")), 0o600))
		s.wantRun("", append([]string{"load", "t", file, "--batch", "2"}, strings.Fields(flag)...), code, said)
		if got := strings.Join(strings.Fields(s.ok("", "sql", "COPY (SELECT n FROM t ORDER BY n) TO STDOUT")), " "); got != table {
			t.Fatalf("after %q the table has %q, expected %q", rows, got, table)
		}
	}
	step("1 1 2 0 4", "", cli.ExitOther, "line 5: new row", "")
	step("1 1 2 0 4", "--dry-run", cli.ExitOther, "line 5: new row", "")
	step("1 1 2 0 4", "--last-line 3", cli.ExitOK, "loaded 2 rows", "1 1")
	step("1 1 2 3 0", "", cli.ExitOther, "Nothing was written", "1 1")
	step("1 9 2 3 4", "", cli.ExitUsage, "--again", "1 1")
	step("1 1 2 3 4", "", cli.ExitOK, "loaded 3 rows into t, after 2", "1 1 2 3 4")
	step("1 1 2 3 4", "", cli.ExitOK, "already loaded", "1 1 2 3 4")
	step("1 1 2 3 4 5", "", cli.ExitOK, "loaded 1 row ", "1 1 2 3 4 5")
	s.wantRun("N\r\n1\r\n1\r\n2\r\n3\r\n4\r\n5\r\n", []string{"load", "t", "-"}, cli.ExitOK, "already loaded")
	s.wantRun("n\n1\n1\n2\n3\n4\n5\n6\n", []string{"load", "t", "-"}, cli.ExitUsage, "--resume")
	step("7 7 0", "--again", cli.ExitOther, "line 4", "1 1 2 3 4 5")
	step("7 7", "--again", cli.ExitOK, "loaded 2 rows", "1 1 2 3 4 5 7 7")
	step("7 7 8", "", cli.ExitOK, "after 2", "1 1 2 3 4 5 7 7 8")
	s.ok("", "sql", "DELETE FROM t WHERE n > 1")
	step("7 7 8", "", cli.ExitUsage, "has only 2 now", "1 1")
	s.ok("", "sql", "DELETE FROM t")
	step("7 7 8", "", cli.ExitOK, "loaded 3 rows", "7 7 8")
}

// TestLoadRecognizesRows changes the table and the spelling of the file between two loads of the same rows.
func TestLoadRecognizesRows(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE SCHEMA books; CREATE TABLE t (spare int, id int, amount numeric)")
	s.wantRun("id;amount\n1;1,5\n2;20\n", []string{"load", "t", "-"}, cli.ExitOK, "loaded 2 rows")
	for _, c := range []struct{ change, table, text string }{
		{"SELECT 1", "t", "amount,id\n1.50,1\n20.00,2\n"},
		{"ALTER TABLE t RENAME amount TO betrag", "t", "id;betrag\n1;1,5\n2;20\n"},
		{"ALTER TABLE t RENAME betrag TO amount; ALTER TABLE t DROP spare", "t", "id;amount\n1;1,5\n2;20\n"},
		{"ALTER TABLE t RENAME TO u; ALTER TABLE u SET SCHEMA books", "books.u", "id;amount\n1;1,5\n2;20\n"},
	} {
		s.ok("", "sql", c.change)
		s.wantRun(c.text, []string{"load", c.table, "-"}, cli.ExitOK, "already loaded")
	}
	s.wantRun("id;amount\n1;1,5\n2;2\n", []string{"load", "books.u", "-"}, cli.ExitOK, "loaded 2 rows")
}

// TestLoadKilled kills a load as soon as it has committed more rows, until it completes.
func TestLoadKilled(t *testing.T) {
	t.Parallel()
	tally.FromCI(t)
	const rows = 3000
	s := newScratchStore(t)
	text := "n\n"
	for i := range rows {
		text += fmt.Sprintln(i)
	}
	words := []string{"load", "t", saveFile(t, "t.csv", text), "--create", "--batch", "10"}
	count := func() string {
		_, out, _ := s.run(nil, "sql", "-o", "csv", "SELECT count(*) AS a, count(DISTINCT n) AS b FROM t")
		return out
	}
	want := fmt.Sprintf("a,b\r\n%d,%[1]d\r\n", rows)
	for range 4 {
		before := count()
		if before == want {
			break
		}
		cmd := command(t, s.dir, words...)
		cli.Must(cmd.Start())
		for tries := 0; tries < 300; tries++ {
			if now := count(); now != before && now != "" {
				break
			}
		}
		killAndWait(cmd)
	}
	s.wantRun("", words, cli.ExitOK)
	if got := count(); got != want {
		t.Errorf("got %q, expected %q", got, want)
	}
}

func TestDocsLoad(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/build/load.md", 15)
}
