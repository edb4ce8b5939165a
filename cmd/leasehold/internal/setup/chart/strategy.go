package chart

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// claimStrategy lets a server-side apply change the StatefulSet's update strategy from the default to OnDelete.
//
// kube-apiserver has filled in rollingUpdate, and rejects that field beside OnDelete. An apply removes only fields that its manager owns,
// even if it sets them to null, so this makes that manager the owner. The spec stays as it is, in case the upgrade then fails.
func (r *release) claimStrategy(ctx context.Context) error {
	set, err := r.statefulSet(ctx)
	if apierrors.IsNotFound(err) || err == nil && set.Spec.UpdateStrategy.RollingUpdate == nil {
		return nil
	}
	if err != nil {
		return err
	}
	const owned = `{"f:type": {}, "f:rollingUpdate": {".": {}, "f:partition": {}, "f:maxUnavailable": {}}}`
	for i, entry := range set.Metadata.ManagedFields {
		if !appliesSpec(entry) {
			continue
		}
		path := fmt.Sprint("/metadata/managedFields/", i)
		err := r.api.do(ctx, http.MethodPatch, r.setPath(), []map[string]any{
			{"op": "test", "path": path + "/manager", "value": entry.Manager},
			{"op": "add", "path": path + "/fieldsV1/f:spec/f:updateStrategy", "value": json.RawMessage(owned)},
		})
		if err != nil {
			return fmt.Errorf("failed to prepare the StatefulSet for the update strategy OnDelete: %w", err)
		}
	}
	return nil
}

// appliesSpec reports whether a manager applies the whole StatefulSet, as Helm does.
func appliesSpec(entry metav1.ManagedFieldsEntry) bool {
	var fields struct {
		Spec struct {
			ServiceName *struct{} `json:"f:serviceName"`
		} `json:"f:spec"`
	}
	text, _ := json.Marshal(entry.FieldsV1) // it was read as JSON
	return entry.Operation == metav1.ManagedFieldsOperationApply && json.Unmarshal(text, &fields) == nil && fields.Spec.ServiceName != nil
}
