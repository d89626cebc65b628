apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: meridian
resources: [../../common, ../../regions/eu-central, ../outside]
components: [../../tls]
