# Gives each member a name that survives a change of its pod's address, such as raftkv-0.members.raftkv.svc.
apiVersion: v1
kind: Service
metadata:
  name: members
spec:
  clusterIP: None
  # No member is ready until it has reached the others, so the names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raftkv
    app.kubernetes.io/component: member
  ports:
    - { name: client, port: 7401, targetPort: client }
    - { name: peer, port: 7501, targetPort: peer }
    - { name: metrics, port: 7601, targetPort: metrics }
---
# Applications connect to raftkv.raftkv.svc:7401, which leads to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: raftkv
spec:
  selector:
    app.kubernetes.io/name: raftkv
    app.kubernetes.io/component: member
  ports:
    - { name: client, port: 7401, targetPort: client }
