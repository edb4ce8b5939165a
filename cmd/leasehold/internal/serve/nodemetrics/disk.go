package nodemetrics

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster/tick"
)

// measureDiskEvery is the time between two measurements of a file system.
const measureDiskEvery = 2 * time.Second

// Disk shows the space on the file system of one directory. It measures in the background, so that a mount that hangs does not
// block scrapes.
type Disk struct {
	size, available *prometheus.Desc
	measure         func() (diskSpace, error)
	last            atomic.Pointer[diskSpace] // written by Run; nil unless the last measurement succeeded
}

// diskSpace is in bytes. available leaves out the blocks that are reserved for root.
type diskSpace struct{ size, available uint64 }

// IsFull reports whether the disk of a directory has no space left for an ordinary user. It knows that on Linux only.
func IsFull(dir string) bool {
	space, err := measureDisk(dir)
	return err == nil && space.size > 0 && space.available == 0
}

// VolumeSize returns the size in bytes of the file system on which dir is or will be created, or 0 if it is unknown.
func VolumeSize(dir string) uint64 {
	space, err := measureDisk(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return VolumeSize(parent)
	}
	return space.size
}

// NewDisk returns the metrics of the directory at path, with the label directory. They are absent until Run has measured.
func NewDisk(directory, path string) *Disk {
	return newDisk(directory, func() (diskSpace, error) { return measureDisk(path) })
}

func newDisk(directory string, measure func() (diskSpace, error)) *Disk {
	labels := prometheus.Labels{"directory": directory}
	return &Disk{
		measure:   measure,
		size:      prometheus.NewDesc("leasehold_disk_size_bytes", "Size of the file system of the data or backup directory; on Linux only.", nil, labels),
		available: prometheus.NewDesc("leasehold_disk_available_bytes", "Free space on the file system of the data or backup directory, excluding space reserved for root; on Linux only.", nil, labels),
	}
}

// Run measures until ctx ends.
func (m *Disk) Run(ctx context.Context) {
	for {
		// A backup directory may not exist yet, and some file systems report no size. Neither is a full disk.
		if space, err := m.measure(); err == nil && space.size > 0 {
			m.last.Store(&space)
		} else {
			m.last.Store(nil)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(measureDiskEvery):
		}
	}
}

// Space returns the last measurement, in bytes. size is 0 if there is none.
func (m *Disk) Space() (size, available uint64) {
	if space := m.last.Load(); space != nil {
		return space.size, space.available
	}
	return 0, 0
}

// Describe implements prometheus.Collector.
func (m *Disk) Describe(descs chan<- *prometheus.Desc) {
	descs <- m.size
	descs <- m.available
}

// Collect implements prometheus.Collector.
func (m *Disk) Collect(metrics chan<- prometheus.Metric) {
	if space := m.last.Load(); space != nil {
		metrics <- prometheus.MustNewConstMetric(m.size, prometheus.GaugeValue, float64(space.size))
		metrics <- prometheus.MustNewConstMetric(m.available, prometheus.GaugeValue, float64(space.available))
	}
}
