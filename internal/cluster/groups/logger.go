package groups

import (
	"context"
	"fmt"
	"log/slog"
)

// logger passes on what Raft says. It speaks a lot, so all of it moves one level down. What it
// calls a panic is one: see group.try.
type logger struct {
	to    *slog.Logger
	group GroupID
}

func (l logger) log(level slog.Level, text func() string) {
	if l.to.Enabled(context.Background(), level) {
		l.to.Log(context.Background(), level, text(), "group", uint64(l.group))
	}
}

func (l logger) Debug(v ...any) { l.log(slog.LevelDebug-4, func() string { return fmt.Sprint(v...) }) }

func (l logger) Info(v ...any) { l.log(slog.LevelDebug, func() string { return fmt.Sprint(v...) }) }

func (l logger) Warning(v ...any) { l.log(slog.LevelInfo, func() string { return fmt.Sprint(v...) }) }

func (l logger) Error(v ...any) { l.log(slog.LevelWarn, func() string { return fmt.Sprint(v...) }) }
func (l logger) Fatal(v ...any) { panic(fmt.Sprint(v...)) }
func (l logger) Panic(v ...any) { panic(fmt.Sprint(v...)) }

func (l logger) Debugf(f string, v ...any) {
	l.log(slog.LevelDebug-4, func() string { return fmt.Sprintf(f, v...) })
}

func (l logger) Infof(f string, v ...any) {
	l.log(slog.LevelDebug, func() string { return fmt.Sprintf(f, v...) })
}

func (l logger) Warningf(f string, v ...any) {
	l.log(slog.LevelInfo, func() string { return fmt.Sprintf(f, v...) })
}

func (l logger) Errorf(f string, v ...any) {
	l.log(slog.LevelWarn, func() string { return fmt.Sprintf(f, v...) })
}
func (l logger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (l logger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
