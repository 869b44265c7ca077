kind: ConfigMap
apiVersion: v1
metadata:
  name: operator-config
  namespace: rook # namespace:operator
data:
  LEVEL: "INFO"
