package page

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

func linkFiles(modules map[string]string) (string, error) {
	return link("ui/main.js", func(name string) (string, error) {
		if text, ok := modules[name]; ok {
			return text, nil
		}
		return "", fs.ErrNotExist
	})
}

func TestLink(t *testing.T) {
	script, err := linkFiles(map[string]string{
		"ui/main.js": "import { a as b, C } from \"../lib/a.js\";\nimport * as all from \"../min.js\";\nb(C, all);\n",
		"lib/a.js":   "import { X } from \"../min.js\";\nexport async function a() {}\nexport class C {}\nexport const $d = X;\n",
		"min.js":     "var y=1,z=2;export{y as X,z};\n",
	})
	const expected = `
"use strict";
{
const $modules = {};

$modules["min.js"] = (() => {
var y=1,z=2;
return { X: y, z: z };
})();

$modules["lib/a.js"] = (() => {
const { X } = $modules["min.js"];
async function a() {}
class C {}
const $d = X;
return { a, C, $d };
})();

$modules["ui/main.js"] = (() => {
const { a: b, C } = $modules["lib/a.js"];
const all = $modules["min.js"];
b(C, all);
return {  };
})();
}
`
	if err != nil || script != expected {
		t.Errorf("the script is %s, %v; expected %s", script, err, expected)
	}
}

func TestLinkRefusesWhatItCannotKeep(t *testing.T) {
	for text, words := range map[string]string{
		`import { a } from "./main.js";`: "imports itself",
		`import { a } from "./gone.js";`: "does not exist",
		`import a from "./a.js";`:        "cannot link",
		`import { a } from "node:fs";`:   "cannot link",
		`export { a } from "./a.js";`:    "cannot link",
		`export let a = 1;`:              "cannot link",
		`export const [a, b] = c;`:       "cannot link",
		`export default 1;`:              "cannot link",
		`f(import.meta.url);`:            "cannot link",
		`f("</SCRIPT>");`:                "cannot link",
		`f("<!--");`:                     "cannot link",
	} {
		if _, err := linkFiles(map[string]string{"ui/main.js": text}); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s gives %v, expected %q", text, err, words)
		}
	}
}

// The stories in internal/console/browser/package.test.js run the page.
func TestPageIsSelfContained(t *testing.T) {
	page := string(HTML())
	between := func(open, end string) string {
		_, rest, _ := strings.Cut(page, open)
		text, _, _ := strings.Cut(rest, end)
		return text
	}
	policy := between(`"Content-Security-Policy" content="`, `"`)
	for _, part := range []string{"default-src 'none';", hashSource(between("<script>", "</script>")), hashSource(between("<style>", "</style>"))} {
		if !strings.Contains(policy, part) {
			t.Errorf("the policy %q lacks %s", policy, part)
		}
	}
	if found := regexp.MustCompile(`\{\{[a-z]+\}\}| src=|unsafe-`).FindString(page); found != "" {
		t.Errorf("the page has %q", found)
	}
	if strings.Count(between("<!--", "-->"), "Permission is hereby granted") != 2 {
		t.Error("the page lacks a licence of its libraries")
	}
}
