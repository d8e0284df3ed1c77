package main

import (
	_ "embed"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/module"

	"graven/cmd/graven/internal/cli"
)

// release is the version that this source tree is, or will become. The packaging
// scripts ask the binary. A test keeps formatgate.Current equal to it.
const release = "0.6.0"

// A stamp describes the source of a build as a list separated by commas: the
// commit, its Unix time, any tags, and the word "modified" if the tree had changes.
var (
	// linkerStamp is set by deploy/packaging/build with -ldflags -X.
	linkerStamp string

	// archiveStamp is filled in by `git archive`; see .gitattributes. In a
	// checkout it holds a placeholder.
	//
	//go:embed version_stamp.txt
	archiveStamp string
)

var commitHash = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

// buildSource is what is known about the source that a binary was built from.
type buildSource struct {
	commit   string // empty if it was not recorded
	tagged   bool   // the commit has the tag of this release
	modified bool   // the tree had uncommitted changes
}

// findBuildSource uses the first record that names a commit or the release: the
// linker's stamp, the archive's stamp, Go's VCS stamp, then the module version.
// info may be nil.
func findBuildSource(linker string, info *debug.BuildInfo, archive string) buildSource {
	if s := parseStamp(linker); s.commit != "" {
		return s
	}
	// Go stamps an archive that was unpacked inside another repository with that repository's commit.
	if s := parseStamp(archive); s.commit != "" {
		return s
	}
	return sourceFromGo(info)
}

func parseStamp(stamp string) buildSource {
	fields := strings.Split(strings.TrimSpace(stamp), ",")
	if !commitHash.MatchString(fields[0]) {
		return buildSource{}
	}
	return buildSource{
		commit:   fields[0],
		tagged:   slices.Contains(fields, "v"+release),
		modified: slices.Contains(fields, "modified"),
	}
}

func sourceFromGo(info *debug.BuildInfo) buildSource {
	if info == nil {
		return buildSource{}
	}
	mod := &info.Main
	if mod.Replace != nil {
		mod = mod.Replace
	}
	moduleVersion, dirty := strings.CutSuffix(mod.Version, "+dirty")
	s := buildSource{tagged: moduleVersion == "v"+release, modified: dirty}
	if revision, err := module.PseudoVersionRev(moduleVersion); err == nil {
		s.commit = revision
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			s.commit = setting.Value
		case "vcs.modified":
			s.modified = setting.Value == "true"
		}
	}
	return s
}

func thisBuildSource() buildSource {
	info, _ := debug.ReadBuildInfo() // nil if there is none
	return findBuildSource(linkerStamp, info, archiveStamp)
}

// version has the suffix "-dev" unless the source is exactly the tagged release.
func (s buildSource) version() string {
	if s.tagged && !s.modified {
		return release
	}
	return release + "-dev"
}

func (s buildSource) String() string {
	switch {
	case s.commit == "":
		return s.version() + " (commit not recorded)"
	case s.modified:
		return fmt.Sprintf("%s (commit %.12s, modified)", s.version(), s.commit)
	}
	return fmt.Sprintf("%s (commit %.12s)", s.version(), s.commit)
}

// version is what `graven --version` prints after "graven version ".
func version() string { return thisBuildSource().String() }

func versionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the commit of this program",
		Example: "  graven version",
		Long: "Print the version of this program and the commit that it was built from. The version ends in -dev unless the\n" +
			"source was exactly a tagged release. \"modified\" means that the source had uncommitted changes.\n\n" +
			"If the commit was not recorded, rebuild in a git checkout with \"make build\".",
		Args:                  cli.Args(cobra.NoArgs),
		DisableFlagsInUseLine: true,
		// This replaces the root command's hook, which loads the settings. People
		// need the version most when something, such as their settings, is broken.
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			output := cmd.Flag("output")
			a.Conf.Output = output.Value.String()
			if !output.Changed && a.Conf.Env.Get("GRAVEN_OUTPUT") == "json" {
				a.Conf.Output = "json"
			}
			if a.Conf.Output != "text" && !a.JSON() {
				return cli.Usage("output %q: expected text or json", a.Conf.Output)
			}
			_ = checkUnusedFlags(a, cmd) // it refuses only commands that make keys
			return nil
		},
		RunE: func(*cobra.Command, []string) error {
			s := thisBuildSource()
			return a.Print(struct {
				Version  string `json:"version"`
				Commit   string `json:"commit"`
				Modified bool   `json:"modified"`
				Go       string `json:"go"`
				Platform string `json:"platform"`
			}{s.version(), s.commit, s.modified, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}, func(w io.Writer) {
				fmt.Fprintln(w, "graven version", s)
			})
		},
	}
}
