package discovery

import (
	"fmt"
	"net/http"
)

// Documents are all documents of a server, by path.
type Documents map[string]*Document

// New makes the documents of a server with these resources. own is the version of Leasehold.
func New(own string, resources ...Resource) (Documents, error) {
	documents := Documents{}
	if err := documents.addVersion(own); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	core, groups := groupsOf(resources)
	if err := documents.addCore(core); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	if err := documents.addGroups(groups); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	if err := documents.addOpenAPI(append(groups, core)); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	return documents, nil
}

func (d Documents) addVersion(own string) error {
	document, err := versionDocument(own, nil)
	if err != nil {
		return err
	}
	d["/version"] = document
	// The usual answer keeps kube-apiserver's headers. It needs no Vary: it is sent with no-cache and has no validator.
	document.forJava, err = versionDocument("", http.Header{"Vary": {"User-Agent"}})
	return err
}

// addCore adds the documents of the core group, which has no name.
func (d Documents) addCore(core group) error {
	if err := d.add("/api", false, apiVersions(core), aggregated([]group{core})); err != nil {
		return err
	}
	for i := range core.versions {
		v := &core.versions[i]
		if err := d.addVersionOf(v); err != nil {
			return err
		}
	}
	return nil
}

func (d Documents) addGroups(groups []group) error {
	if err := d.add("/apis", true, apiGroupList(groups), aggregated(groups)); err != nil {
		return err
	}
	for i := range groups {
		g := &groups[i]
		if err := d.add("/apis/"+g.name, true, apiGroup(g), nil); err != nil {
			return err
		}
		for j := range g.versions {
			v := &g.versions[j]
			if err := d.addVersionOf(v); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d Documents) addVersionOf(v *groupVersion) error {
	err := d.add(v.path(), false, apiResourceList(v), nil)
	if err == nil {
		d[v.path()].routed = true
	}
	return err
}

// add adds a document, with the forms of the aggregated one unless that is nil.
func (d Documents) add(path string, anyMethod bool, plain, aggregated object) error {
	forms, err := formsOf(plain)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if aggregated != nil {
		more, err := aggregatedFormsOf(aggregated)
		if err != nil {
			return fmt.Errorf("failed to encode the aggregated discovery document for %s: %w", path, err)
		}
		forms = append(forms, more...)
	}
	d[path] = &Document{AnyMethod: anyMethod, forms: forms, path: path}
	return nil
}
