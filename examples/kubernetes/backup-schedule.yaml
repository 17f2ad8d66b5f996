# Makes an online backup of the service `wallet` every six hours, and keeps those of a week.
# Set the image and the recipient, and apply it in the service's namespace.
# For a crash-safe Directory app, also set the image of the job wallet-snapshot, and remove its `suspend`.
# See docs/operations/backup-and-recovery.md.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: wallet-backup
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: wallet-backup
rules:
  - apiGroups: [byzantine.dev]
    resources: [byzantineservices]
    resourceNames: [wallet]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims]
    verbs: [list]
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [list]
  # Whoever may run commands in a pod can read that replica's keys. Name at most f pods.
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [wallet-3-0]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/exec, pods/portforward]
    resourceNames: [wallet-3-0]
    verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: wallet-backup
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: wallet-backup
subjects:
  - kind: ServiceAccount
    name: wallet-backup
---
# Use a storage class that does not fail together with the replicas' volumes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: wallet-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 50Gi
---
# Takes a snapshot first, so that a restore replays only the last minutes. It is a job of its own, so
# that its failure does not prevent the backup. It is suspended because the wallet is a Durable app.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: wallet-snapshot
spec:
  suspend: true
  schedule: "11 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 360
      template:
        spec:
          serviceAccountName: wallet-backup
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: snapshot
              image: registry.invalid/byzantine/byz-kubectl:dev
              # It warns of the pods that it may not reach.
              args: [snapshot, wallet]
              env:
                - {name: HOME, value: /tmp}
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: wallet-backup
spec:
  schedule: "17 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 4
      activeDeadlineSeconds: 18000
      template:
        spec:
          serviceAccountName: wallet-backup
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              # The image of byz, with kubectl added.
              image: registry.invalid/byzantine/byz-kubectl:dev
              args: [online-backup, /backups, wallet, --from=3, --keep=28, --recipient=$(RECIPIENT)]
              env:
                # The public key only. Keep the identity out of the cluster.
                - {name: RECIPIENT, value: age1...}
                # kubectl caches there.
                - {name: HOME, value: /tmp}
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: wallet-backups}
