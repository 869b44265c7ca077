# shellcheck shell=bash
# A real API server without controllers. The network of these tests is their own, so its ports are free.

# KUBECONFIG becomes that of its administrator, with the context `shop`.
serve_cluster() {
  local folder=$ROOT/cluster
  mkdir "$folder"
  (
    cd "$folder" || exit
    new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
    openssl req -x509 "${new_key[@]}" -subj /CN=authority -keyout ca.key -out ca.pem
    openssl req -x509 "${new_key[@]}" -subj /CN=server -CA ca.pem -CAkey ca.key -keyout server.key -out server.pem \
      -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
    echo only-for-this-cluster,admin,1,system:masters >tokens
    etcd --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
      --listen-peer-urls http://127.0.0.1:2380 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
      --tls-cert-file server.pem --tls-private-key-file server.key --token-auth-file tokens --authorization-mode RBAC \
      --service-account-issuer https://127.0.0.1 --service-account-key-file server.pem \
      --service-account-signing-key-file server.key --endpoint-reconciler-type none --cert-dir . &
  ) &>"$folder/log"
  export KUBECONFIG=$folder/kubeconfig
  cat >"$KUBECONFIG" <<END
current-context: shop
contexts: [{name: shop, context: {cluster: shop, user: admin}}]
clusters: [{name: shop, cluster: {server: "https://127.0.0.1:6443", certificate-authority-data: $(base64 -w 0 "$folder/ca.pem")}}]
users: [{name: admin, user: {token: only-for-this-cluster}}]
END
  eventually kubectl get namespace kube-system
}

# eventually COMMAND...
eventually() {
  for _ in {1..150}; do
    if "$@" &>/dev/null; then return; fi
    sleep 2
  done
  "$@"
}

# refuse_writes NAMESPACE NAME: as when a quota is used up, the dry run of a ConfigMap passes and its write fails.
refuse_writes() {
  kubectl apply -f - <<END
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: refuse}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps]}]}
  validations: [{expression: "request.dryRun || request.namespace != '$1' || request.name != '$2'", message: out of order}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: refuse}
spec: {policyName: refuse, validationActions: [Deny]}
END
}

# write_after NAME MANIFEST: objects are written concurrently, so an early refusal could otherwise stop both.
write_after() { sed -i "s|^metadata: {|&annotations: {countersign/depends-on: ConfigMap/$1}, |" "$2"; }

allow_writes() { kubectl delete validatingadmissionpolicybinding refuse; }
