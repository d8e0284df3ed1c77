// Collector runs the OpenTelemetry Collector's OTLP/HTTP exporter and its file storage, without the rest of the Collector.
//
// Usage: collector CONFIGURATION. Each line of standard input is a number, and becomes a request with one log record.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/storage/filestorage"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	metrics "go.opentelemetry.io/otel/metric/noop"
	traces "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
)

type host map[component.ID]component.Component

func (h host) GetExtensions() map[component.ID]component.Component { return h }

func main() {
	ctx := context.Background()
	file := must(must(confmap.NewRetrievedFromYAML(must(os.ReadFile(os.Args[1])))).AsConf())
	logging := zap.NewProductionConfig()
	logging.Sampling = nil // the test must see every failure
	telemetry := component.TelemetrySettings{
		Logger:         must(logging.Build()),
		MeterProvider:  metrics.NewMeterProvider(),
		TracerProvider: traces.NewTracerProvider(),
		Resource:       pcommon.NewResource(),
	}

	storages := filestorage.NewFactory()
	id, config := configure(file, "extensions", "service::extensions", storages)
	storage := must(storages.Create(ctx, extension.Settings{ID: id, TelemetrySettings: telemetry}, config))
	extensions := host{id: storage}
	check(storage.Start(ctx, extensions))

	exporters := otlphttpexporter.NewFactory()
	id, config = configure(file, "exporters", "service::pipelines::logs::exporters", exporters)
	logs := must(exporters.CreateLogs(ctx, exporter.Settings{ID: id, TelemetrySettings: telemetry}, config))
	check(logs.Start(ctx, extensions))

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		check(logs.ConsumeLogs(ctx, numbered(must(strconv.ParseInt(lines.Text(), 10, 64)))))
	}
	check(errors.Join(logs.Shutdown(ctx), storage.Shutdown(ctx)))
}

// configure returns the validated settings of the component that the list at the key use names.
func configure(file *confmap.Conf, section, use string, factory component.Factory) (id component.ID, config component.Config) {
	check(id.UnmarshalText([]byte(file.Get(use).([]any)[0].(string))))
	if id.Type() != factory.Type() {
		log.Fatalf("%s names %s; expected the type %s", use, id, factory.Type())
	}
	config = factory.CreateDefaultConfig()
	check(must(file.Sub(section + "::" + id.String())).Unmarshal(config))
	check(confmap.Validate(config))
	return id, config
}

func numbered(n int64) plog.Logs {
	logs := plog.NewLogs()
	resource := logs.ResourceLogs().AppendEmpty()
	resource.Resource().Attributes().PutStr("service.name", "shop")
	record := resource.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	record.SetTimestamp(pcommon.NewTimestampFromTime(time.Now()))
	record.Body().SetStr(fmt.Sprint("event-", n))
	record.Attributes().PutStr("user.id", "u-17")
	return logs
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
