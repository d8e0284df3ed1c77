// The ESLint rules for new files. .ci/lint selects the files.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(
  {
    files: ["**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx}"],
    extends: [js.configs.recommended],
    languageOptions: { globals: { ...globals.browser, ...globals.node } },
  },
  {
    // The data files of audit packages call what the package's page defines (docs/format.md §31.8).
    files: ["**/testdata/format/{package,searchpackage}/**/pages/*.js"],
    languageOptions: { globals: { gravenPage: "readonly", gravenIndex: "readonly" } },
  },
  {
    files: ["**/*.{ts,mts,cts,tsx}"],
    extends: [typescript.configs.recommended],
  },
);
