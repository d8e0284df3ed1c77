//go:build linux || darwin || freebsd

// Command graven-envelope runs a vault as a WebAssembly guest that has no files, no network and no
// signing key. It is separate from graven so that graven does not link wazero. See docs/operate/envelope.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/internal/engine/base"
	"graven/internal/envelope"
	"graven/internal/envelope/image"
	"graven/internal/storage/fsx"
)

func main() {
	envelope.RunIfWorker()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run runs a command line, and returns its exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	parsed := false
	root := &cobra.Command{
		Use:   "graven-envelope",
		Short: "Run a vault as an isolated WebAssembly guest",
		Long: "Run a vault as a WebAssembly guest that has no files, no network and no signing key. The host\n" +
			"gives it storage through a port that refuses to change sealed data, and signs only checkpoints\n" +
			"that extend the log. See \"graven manual envelope\".",
		Example:       "  graven-envelope init ledger > log.vkey\n  graven-envelope serve ledger",
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			err := cmd.ValidateFlagGroups()
			parsed = err == nil
			return err
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.AddCommand(initCommand(), keyCommand(), serveCommand(), exportCommand(), demoCommand(), buildGuestCommand())
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "graven-envelope:", err)
	if !parsed {
		fmt.Fprintf(stderr, "Run '%s --help' for usage.\n", cmd.CommandPath())
		return 2
	}
	return exitCode(err)
}

// exitCode gives an error the code that graven has for it.
func exitCode(err error) int {
	for code, errs := range [][]error{
		1: {base.ErrDamaged, image.ErrDamaged},
		2: {base.ErrInvalid, base.ErrLimit, image.ErrNotImage, fs.ErrInvalid},
		3: {base.ErrNotFound, fs.ErrNotExist},
		4: {base.ErrReadOnly, fs.ErrPermission},
		5: {base.ErrLocked, base.ErrFull, fsx.ErrNoSpace, syscall.EADDRINUSE},
		6: {base.ErrNotEmpty, fsx.ErrNotEmpty, image.ErrNotBlank, fs.ErrExist},
	} {
		for _, target := range errs {
			if errors.Is(err, target) {
				return code
			}
		}
	}
	if errors.Is(err, context.Canceled) {
		return 130
	}
	return 7
}

// advise adds what to do to an error of opening an envelope.
func advise(err error, folder string) error {
	appliance := envelope.Folder(folder).IsAppliance() || envelope.Folder(filepath.Dir(folder)).IsAppliance()
	switch {
	case errors.Is(err, base.ErrLocked) && appliance:
		return fmt.Errorf("%w; the appliance is probably running, so stop its server and then the appliance", err)
	case errors.Is(err, base.ErrLocked):
		return fmt.Errorf("%w; another graven-envelope is probably serving %s, so stop it first", err, folder)
	case errors.Is(err, base.ErrRefused):
		return fmt.Errorf("%w\nIf %s has an older copy of its store, put back the newest one. To resume from the older copy,\n"+
			"use graven signer accept CHECKPOINT as \"Restoring a store\" in \"graven manual envelope\" describes", err, folder)
	}
	return err
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", base.ErrInvalid, fmt.Sprintf(format, args...))
}

func initCommand() *cobra.Command {
	var o envelope.InitOptions
	var onImage, appliance bool
	imageSize := size(1 << 30)
	cmd := &cobra.Command{
		Use:   "init FOLDER",
		Short: "Create an envelope and print its log's verifier key",
		Long: "Create an envelope in FOLDER, which must be missing or empty, and print its log's verifier key.\n" +
			"The signing keys go to FOLDER/keys. The store goes to FOLDER/store, or with --image to the file\n" +
			"FOLDER/store.img, or with --device to a raw device.\n\n" +
			"With --appliance, create only the two empty disks of the seL4 appliance. It makes its key at its\n" +
			"first boot, and prints the verifier key on its console. See \"graven manual envelope\".",
		Example: "  graven-envelope init ledger > log.vkey\n  graven-envelope init ledger --image --size 10G > log.vkey",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case cmd.Flags().Changed("size") && !onImage && !appliance:
				return invalid("--size requires --image or --appliance")
			case o.Force && o.Device == "":
				return invalid("--force requires --device")
			case imageSize < envelope.MinImage:
				return invalid("--size is %v, but a store needs at least %v", &imageSize, new(size(envelope.MinImage)))
			case appliance && o.Origin != "":
				return invalid("the appliance names its log itself; build it with make sel4 SEL4_ORIGIN=%s", o.Origin)
			case appliance:
				return envelope.Folder(args[0]).InitAppliance(int64(imageSize))
			case onImage:
				o.ImageSize = int64(imageSize)
			}
			vkey, err := envelope.Folder(args[0]).Init(cmd.Context(), o)
			if errors.Is(err, image.ErrNotBlank) {
				err = fmt.Errorf("%w; if its data can be destroyed, add --force", err)
			} else if errors.Is(err, base.ErrNotEmpty) && envelope.Folder(args[0]).Exists() {
				err = fmt.Errorf("%w; it is already an envelope, and graven-envelope key %s prints its verifier key", err, args[0])
			} else if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), vkey)
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Origin, "origin", "", "name of the log in checkpoints (default graven.local/ and the vault's id)")
	f.BoolVar(&onImage, "image", false, "keep the store in one image file")
	f.Var(&imageSize, "size", "size of the image, at least 64M")
	f.StringVar(&o.Device, "device", "", "keep the store on this raw device, which must hold only zeros")
	f.BoolVar(&o.Force, "force", false, "format the device even if it holds data")
	f.BoolVar(&appliance, "appliance", false, "create the empty disks of a seL4 appliance")
	cmd.MarkFlagsMutuallyExclusive("image", "device")
	cmd.MarkFlagsMutuallyExclusive("appliance", "device")
	return cmd
}

func keyCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "key FOLDER",
		Short:   "Print the verifier key of an envelope's log",
		Long:    "Print the verifier key of the log in FOLDER, as init did. This also works while the envelope is served.",
		Example: "  graven-envelope key ledger > log.vkey",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			vkey, err := envelope.Folder(args[0]).VKey()
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), vkey)
			}
			return err
		},
	}
}

func exportCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "export SOURCE STORE",
		Short: "Copy an image to an ordinary store folder, and check the copy",
		Long: "Copy an image to the folder STORE, which must be missing or empty. SOURCE is an envelope's folder,\n" +
			"an image file or a device, and must not be served meanwhile. The copy has no signing keys, so\n" +
			"graven can read and check it, but cannot write to it.\n\n" +
			"The copy is then checked as by graven check. If it is damaged, it is kept and the exit code is 1.",
		Example: "  graven-envelope export ledger copy\n  graven --store copy get report",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, store := args[0], args[1]
			if err := envelope.Export(source, store, func(err error) { cmd.PrintErrln("graven-envelope: warning:", err) }); err != nil {
				return advise(err, source)
			}
			report, err := envelope.CheckExport(cmd.Context(), store)
			if err != nil {
				return fmt.Errorf("everything was copied to %s, but the copy could not be checked: %w", store, err)
			}
			for _, finding := range report.Findings {
				cmd.PrintErrln(finding)
			}
			if report.Damaged() {
				return fmt.Errorf("everything was copied to %s, but the copy is %w; keep any earlier export", store, base.ErrDamaged)
			}
			return nil
		},
	}
}

func buildGuestCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "build-guest FILE",
		Short: "Build the guest's module from Graven's source",
		Long: "Build the guest's module, and write it to FILE. Run it in Graven's source; it requires Go.\n" +
			"Install the module as " + envelope.GuestFile + " next to this program.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			wasm, err := envelope.BuildGuest(cmd.Context(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return os.WriteFile(args[0], wasm, 0o644)
		},
	}
}

// guestFlags say where the guest's module and its compiled form are.
type guestFlags struct{ module, cache string }

func (g *guestFlags) add(f *pflag.FlagSet) {
	f.StringVar(&g.module, "guest", "", "the guest's module (default "+envelope.GuestFile+" next to this program, or built from the source)")
	f.StringVar(&g.cache, "cache", "", "private folder for the compiled guest (default graven-envelope in the user's cache folder)")
}

// load fills in the module, the cache and the log of a guest's options.
func (g *guestFlags) load(cmd *cobra.Command, o *envelope.Options) (err error) {
	if o.Log, o.Cache = cmd.ErrOrStderr(), g.cache; o.Cache == "" {
		if o.Cache, err = envelope.DefaultCache(); err != nil {
			return err
		}
	}
	if g.module != "" {
		o.Wasm, err = envelope.ReadGuest(g.module)
	} else {
		o.Wasm, err = envelope.FindGuest(cmd.Context(), o.Log)
	}
	return err
}

// size is a flag for a number of bytes, with an optional suffix for a power of 1024.
type size uint64

const sizeSuffixes = "KMGT"

func (s *size) Set(text string) error {
	digits, shift := strings.TrimSuffix(strings.TrimSuffix(strings.ToUpper(text), "B"), "I"), 0
	for i, suffix := range sizeSuffixes {
		if number, ok := strings.CutSuffix(digits, string(suffix)); ok {
			digits, shift = number, 10*(i+1)
			break
		}
	}
	n, err := strconv.ParseUint(digits, 10, 63-shift)
	if err != nil {
		return errors.New("expected a whole number of bytes, such as 512M or 10G")
	}
	*s = size(n << shift)
	return nil
}

func (s *size) String() string {
	n, suffix := uint64(*s), ""
	for i := 0; i < len(sizeSuffixes) && n > 0 && n%1024 == 0; i++ {
		n, suffix = n/1024, sizeSuffixes[i:i+1]
	}
	return strconv.FormatUint(n, 10) + suffix
}

func (*size) Type() string { return "size" }
