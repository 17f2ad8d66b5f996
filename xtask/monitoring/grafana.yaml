# Grafana for `cargo xtask demo kind --monitoring`. The ConfigMap `byzantine` has the chart's dashboard.
# Anyone who reaches the port can view it without logging in.
apiVersion: v1
kind: ConfigMap
metadata: {name: grafana, namespace: byzantine-monitoring}
data:
  datasources.yaml: |
    apiVersion: 1
    datasources:
      - name: Prometheus
        type: prometheus
        access: proxy
        url: http://prometheus:9090
        isDefault: true
        jsonData: {timeInterval: 5s}
  dashboards.yaml: |
    apiVersion: 1
    providers:
      - name: byzantine
        type: file
        options: {path: /etc/byzantine}
---
apiVersion: v1
kind: Service
metadata: {name: grafana, namespace: byzantine-monitoring}
spec:
  selector: {app: grafana}
  ports: [{port: 3000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: grafana, namespace: byzantine-monitoring}
spec:
  selector:
    matchLabels: {app: grafana}
  template:
    metadata:
      labels: {app: grafana}
    spec:
      automountServiceAccountToken: false
      # It keeps running when a worker is killed.
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      securityContext:
        runAsNonRoot: true
        runAsUser: 472
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: grafana
          image: docker.io/grafana/grafana:12.3.1
          imagePullPolicy: IfNotPresent
          env:
            - {name: GF_AUTH_ANONYMOUS_ENABLED, value: "true"}
            - {name: GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH, value: /etc/byzantine/dashboard.json}
          readinessProbe:
            httpGet: {path: /api/health, port: 3000}
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, subPath: datasources.yaml, mountPath: /etc/grafana/provisioning/datasources/byzantine.yaml}
            - {name: config, subPath: dashboards.yaml, mountPath: /etc/grafana/provisioning/dashboards/byzantine.yaml}
            - {name: byzantine, subPath: dashboard.json, mountPath: /etc/byzantine/dashboard.json}
            - {name: data, mountPath: /var/lib/grafana}
      volumes:
        - {name: config, configMap: {name: grafana}}
        - {name: byzantine, configMap: {name: byzantine}}
        - {name: data, emptyDir: {}}
