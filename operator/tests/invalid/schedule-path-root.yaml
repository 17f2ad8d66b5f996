# the path of a job must be absolute
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  schedules: [{name: invoices, cron: "0 3 * * *", path: /}]
