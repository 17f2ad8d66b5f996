# it is not a cron expression of five fields
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  schedules: [{name: invoices, cron: "3 * * *", path: /jobs/invoices}]
