package main

import (
	"debug/buildinfo"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// pack writes all results for one platform.
func (r release) pack(p platform, binary string) error {
	contents, err := r.contents(binary)
	if err != nil {
		return err
	}
	archive, err := contents.archive(r.name(p), r.date)
	if err != nil {
		return err
	}
	bill, err := r.billOfMaterials(contents["leasehold"])
	if err != nil {
		return err
	}
	results := files{r.name(p) + ".tar.gz": archive, r.name(p) + ".cdx.json": bill}
	if err := results.write(r.out, r.date); err != nil {
		return err
	}
	if p.os != "linux" {
		return nil
	}
	if err := r.writePackages(p, contents); err != nil {
		return err
	}
	return r.writeImageContext(p, contents)
}

// name returns the name of a platform's files, without an extension.
func (r release) name(p platform) string {
	return fmt.Sprintf("leasehold_%s_%s_%s", strings.TrimPrefix(r.version, "v"), p.os, p.arch)
}

// contents returns the files of an archive.
func (r release) contents(binary string) (files, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	contents := maps.Clone(r.manuals)
	if contents["NOTICES"], err = notices(info); err != nil {
		return nil, err
	}
	return contents, contents.read("", binary, filepath.Join(repository, "LICENSE"))
}

// writePackages has nfpm make the .deb and the .rpm. It turns v0.2.0-dev into 0.2.0~dev, which both sort before 0.2.0.
func (r release) writePackages(p platform, contents files) error {
	return r.writePackagesOf(repository, p, contents, "deb", "rpm")
}

// writePackagesOf takes the units and scripts from a checkout.
func (r release) writePackagesOf(checkout string, p platform, contents files, formats ...string) error {
	sources, err := filepath.Glob(filepath.Join(checkout, "docs", "deploy", "package", "*"))
	if err != nil {
		return err
	}
	contents = maps.Clone(contents)
	if err := contents.read("package", sources...); err != nil {
		return err
	}
	stage, err := os.MkdirTemp("", "leasehold-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	if err := contents.write(stage, r.date); err != nil {
		return err
	}
	nfpm, err := output("", nil, "go", "tool", "-n", "nfpm") // its path: go tool would find no module in stage
	if err != nil {
		return err
	}
	variables := []string{"VERSION=" + r.version, "ARCH=" + p.arch, fmt.Sprint("SOURCE_DATE_EPOCH=", r.date.Unix())}
	for _, format := range formats {
		target := filepath.Join(r.out, r.name(p)+"."+format)
		if _, err := output(stage, variables, strings.TrimSpace(nfpm), "package", "--config", "package/nfpm.yaml", "--target", target); err != nil {
			return err
		}
	}
	return nil
}
