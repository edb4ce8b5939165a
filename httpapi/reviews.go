package httpapi

import (
	"net/http"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/kinds/review"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// Self-subject reviews let users ask who they are (kubectl auth whoami) and what they may do (kubectl auth can-i). A client creates a
// review object, and the server returns it with the status filled in. Reviews are not stored.

// reviewFunc evaluates one review. It may modify and return submitted. manager is the client's field manager.
type reviewFunc = func(q *request, submitted object.Object, manager string) (object.Object, error)

func (s *server) addReviews(table *routes) {
	for _, r := range []struct {
		discovery.Resource
		kind     *object.Kind
		evaluate reviewFunc
	}{
		{discovery.SelfSubjectReviews(), &review.Subject, selfSubjectReview},
		{discovery.SelfSubjectAccessReviews(), &review.Access, s.selfSubjectAccessReview},
		{discovery.SelfSubjectRulesReviews(), &review.Rules, s.selfSubjectRulesReview},
	} {
		table.add("/apis/"+r.Group+"/"+r.Version+"/"+r.Plural, func(info requestInfo, httpRequest *http.Request, _ map[string]string) requestInfo {
			info.group, info.version, info.key = r.Group, r.Version, fsm.Key{Resource: r.Plural}
			info.noTable = true
			info = info.withVerb("create", reviewHandler(r.kind, r.evaluate))
			if httpRequest.Method != http.MethodPost {
				return info.methodNotAllowed()
			}
			return info
		})
	}
}

// reviewHandler returns the handler for one kind of review. It parses the options and the body like create, but stores nothing.
func reviewHandler(kind *object.Kind, evaluate reviewFunc) verbHandler {
	return func(q *request) (*response, error) {
		options, err := q.writeOptions("CreateOptions")
		if err != nil {
			return nil, err
		}
		encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
		if err != nil {
			return nil, err
		}
		submitted, warnings, err := media.Decode(kind, q.body, encoding, validationOf(options))
		if err != nil {
			return nil, err
		}
		for _, warning := range warnings {
			q.warn(warning)
		}
		object.WipeSystemFields(object.Meta(submitted))
		submitted.SetNamespace("")
		result, err := evaluate(q, submitted, q.manager(options))
		if err != nil {
			return nil, err
		}
		return &response{code: http.StatusCreated, value: kind.As(result)}, nil
	}
}

// selfSubjectReview returns the request's user, after impersonation.
func selfSubjectReview(q *request, _ object.Object, _ string) (object.Object, error) {
	result := &authenticationv1.SelfSubjectReview{}
	result.CreationTimestamp = object.Moment(wallclock.Now())
	result.Status.UserInfo = authenticationv1.UserInfo{Username: q.user.Name, UID: q.user.UID, Groups: q.user.Groups}
	for key, values := range q.user.Extra {
		if result.Status.UserInfo.Extra == nil {
			result.Status.UserInfo.Extra = make(map[string]authenticationv1.ExtraValue)
		}
		result.Status.UserInfo.Extra[key] = values
	}
	return result, nil
}

func (s *server) selfSubjectAccessReview(q *request, submitted object.Object, manager string) (object.Object, error) {
	accessReview := submitted.(*authorizationv1.SelfSubjectAccessReview)
	if err := review.Fits(accessReview); err != nil {
		return nil, err
	}
	managedFields, err := review.ManagedFields(accessReview, manager, wallclock.Now())
	if err != nil {
		return nil, err
	}
	accessReview.ManagedFields = managedFields
	if errs := review.Validate(accessReview); len(errs) > 0 {
		return nil, apierrors.NewInvalid(schema.GroupKind{Group: authorizationv1.GroupName}, "", bound.Faults(errs))
	}
	var action auth.Action
	accessReview.Status = authorizationv1.SubjectAccessReviewStatus{}
	if attributes := accessReview.Spec.ResourceAttributes; attributes != nil {
		action = auth.Action{Verb: attributes.Verb, Group: attributes.Group, Resource: attributes.Resource, Subresource: attributes.Subresource,
			Namespace: attributes.Namespace, Name: attributes.Name}
		accessReview.Status.EvaluationError = review.Misunderstood(attributes)
	} else {
		attributes := accessReview.Spec.NonResourceAttributes
		action = auth.Action{Verb: attributes.Verb, OnPath: true, Path: attributes.Path}
	}
	accessReview.Status.Allowed, accessReview.Status.Reason, err = auth.Review(s.authorizerFor(q), q.user, &action)
	if err != nil {
		accessReview.Status.EvaluationError = err.Error()
	}
	return accessReview, nil
}

// selfSubjectRulesReview returns the user's permissions in one namespace, and for non-resource URLs.
func (s *server) selfSubjectRulesReview(q *request, submitted object.Object, _ string) (object.Object, error) {
	namespace := submitted.(*authorizationv1.SelfSubjectRulesReview).Spec.Namespace
	if namespace == "" {
		return nil, badRequest("no namespace on request")
	}
	result := &authorizationv1.SelfSubjectRulesReview{Status: authorizationv1.SubjectRulesReviewStatus{
		ResourceRules: []authorizationv1.ResourceRule{}, NonResourceRules: []authorizationv1.NonResourceRule{},
	}}
	_, result.Status.Incomplete = s.config.Rights.(auth.Delegating)
	resources, paths := s.config.Rights.Rules(q.user, namespace)
	for _, rule := range resources {
		result.Status.ResourceRules = append(result.Status.ResourceRules,
			authorizationv1.ResourceRule{Verbs: rule.Verbs, APIGroups: rule.Groups, Resources: rule.Resources, ResourceNames: rule.Names})
	}
	for _, rule := range paths {
		result.Status.NonResourceRules = append(result.Status.NonResourceRules,
			authorizationv1.NonResourceRule{Verbs: rule.Verbs, NonResourceURLs: rule.Paths})
	}
	return result, nil
}
