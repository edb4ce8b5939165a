package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
)

// figure is one quantity of two servers. A value of 0 is unknown or absent.
type figure struct {
	row, name string
	values    [2]float64
	format    func(float64) string
}

// compare returns the figures of one case.
func compare(row string, both [2]Measurement) []figure {
	a, b := both[0], both[1]
	count := func(v float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") }
	duration := func(v float64) string { return short(time.Duration(v)) }
	return []figure{
		{row, "ops/s", pair(a.Rate, b.Rate), count},
		{row, "p50", pair(a.P50, b.P50), duration},
		{row, "p99", pair(a.P99, b.P99), duration},
		{row, "CPU/op", pair(a.CPUPerOp, b.CPUPerOp), duration},
		{row, "cores", pair(a.cores(), b.cores()), cores},
		{row, "memory before", pair(a.MemoryBefore, b.MemoryBefore), megabytes},
		{row, "memory at peak", pair(a.MemoryPeak, b.MemoryPeak), megabytes},
		{row, "errors", pair(a.Errors, b.Errors), count},
	}
}

// printComparison writes the figures that either side has, with the first side's value divided by the second's.
func printComparison(out io.Writer, sides []string, figures []figure) error {
	table := tabwriter.NewWriter(out, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\ncase\tmetric\t%s\t%s\tratio\t\n", sides[0], sides[1])
	for _, f := range figures {
		if f.values == [2]float64{} {
			continue
		}
		cells := []string{"-", "-", "-"}
		for i, v := range f.values {
			if v > 0 {
				cells[i] = f.format(v)
			}
		}
		if min(f.values[0], f.values[1]) > 0 {
			cells[2] = fmt.Sprintf("%.3f", f.values[0]/f.values[1])
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t\n", f.row, f.name, strings.Join(cells, "\t"))
	}
	return table.Flush()
}

func pair[T int | ~int64 | float64](a, b T) [2]float64 { return [2]float64{float64(a), float64(b)} }

func cores(used float64) string { return fmt.Sprintf("%.3f", used) }

func megabytes(bytes float64) string { return fmt.Sprintf("%.0fMB", bytes/1e6) }
