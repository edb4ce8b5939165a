package segmentlog

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// filer is the library's types.SegmentFiler, with writers that release their buffers. The library keeps the writer of a sealed segment as
// its reader, and with it a buffer as large as the largest append.
type filer struct {
	*segment.Filer
	dir   string
	files fileSystem
}

func newFiler(dir string, files fileSystem) filer {
	return filer{segment.NewFiler(dir, files), dir, files}
}

func (f filer) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.openWriter(info, (*segment.Filer).Create)
}

func (f filer) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.openWriter(info, (*segment.Filer).RecoverTail)
}

func (f filer) openWriter(info types.SegmentInfo, open func(*segment.Filer, types.SegmentInfo) (types.SegmentWriter, error)) (types.SegmentWriter, error) {
	file, err := f.files.OpenWriter(f.dir, segment.FileName(info))
	if err != nil {
		return nil, err
	}
	w := &writer{info: info, filer: segment.NewFiler(f.dir, openFile{file: file})}
	tail, err := open(w.filer, info)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	w.current.Store(&tail)
	return w, nil
}

// writer forwards to the library's writer until the segment is sealed, and then to the reader that a restart would open. Both use the
// same open file, so a read may be in progress during the switch.
type writer struct {
	info    types.SegmentInfo
	filer   *segment.Filer // of this segment's file alone
	current atomic.Pointer[types.SegmentWriter]
}

func (w *writer) load() types.SegmentWriter { return *w.current.Load() }

func (w *writer) GetLog(index uint64) (*types.PooledBuffer, error) { return w.load().GetLog(index) }
func (w *writer) LastIndex() uint64                                { return w.load().LastIndex() }
func (w *writer) Sealed() (bool, uint64, error)                    { return w.load().Sealed() }
func (w *writer) Close() error                                     { return w.load().Close() }

func (w *writer) Append(entries []types.LogEntry) error {
	err := w.load().Append(entries)
	if err == nil {
		w.releaseIfSealed()
	}
	return err
}

func (w *writer) ForceSeal() (uint64, error) {
	indexStart, err := w.load().ForceSeal()
	if err == nil {
		w.releaseIfSealed()
	}
	return indexStart, err
}

// releaseIfSealed keeps the library's writer after an error: the write before it is durable, and must not be reported as failed.
func (w *writer) releaseIfSealed() {
	sealed, indexStart, err := w.Sealed()
	if err != nil || !sealed {
		return
	}
	info := w.info
	info.MaxIndex, info.IndexStart = w.LastIndex(), indexStart
	if reader, err := w.filer.Open(info); err == nil {
		w.current.Store(new(types.SegmentWriter(sealedSegment{reader, info})))
	}
}

// sealedSegment behaves as the library's writer does after the seal.
type sealedSegment struct {
	types.SegmentReader
	info types.SegmentInfo
}

func (s sealedSegment) Append([]types.LogEntry) error { return types.ErrSealed }
func (s sealedSegment) Sealed() (bool, uint64, error) { return true, s.info.IndexStart, nil }
func (s sealedSegment) ForceSeal() (uint64, error)    { return s.info.IndexStart, nil }
func (s sealedSegment) LastIndex() uint64             { return s.info.MaxIndex }

// openFile is a types.VFS that returns one open file for every name.
type openFile struct {
	fileSystem
	file types.WritableFile
}

func (o openFile) Create(string, string, uint64) (types.WritableFile, error) { return o.file, nil }
func (o openFile) OpenWriter(string, string) (types.WritableFile, error)     { return o.file, nil }
func (o openFile) OpenReader(string, string) (types.ReadableFile, error)     { return o.file, nil }
