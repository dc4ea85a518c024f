# Restores a snapshot onto the volume of one stopped member. The kustomization leaves this Job out on purpose.
# docs/kubernetes.md shows how to fill in @IMAGE@, @MEMBER@ and @SNAPSHOT@.
apiVersion: batch/v1
kind: Job
metadata:
  name: raftkv-restore
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftkv
        app.kubernetes.io/component: restore
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: restore
          image: "@IMAGE@"
          # The old data is set aside only after the restore has succeeded, and is never deleted.
          command:
            - sh
            - -ec
            - |
              cd /var/lib/raftkv
              rm -rf restoring
              raftkv snapshot restore "/backups/@SNAPSHOT@" --control --name @MEMBER@ --data-dir restoring \
                --bump-revision 100000000000 \
                --initial-cluster "raftkv-0=raftkv-0.$DOMAIN:7501,raftkv-1=raftkv-1.$DOMAIN:7501,raftkv-2=raftkv-2.$DOMAIN:7501"
              if [ -e data ]; then mv data "before-restore-$(date -u +%Y-%m-%dT%H%M%SZ)"; fi
              mv restoring data
              sync .
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: DOMAIN, value: members.$(NAMESPACE).svc }
          resources:
            requests: { cpu: 250m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raftkv }
            - { name: backups, mountPath: /backups, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-@MEMBER@ }
        - name: backups
          persistentVolumeClaim: { claimName: raftkv-backups }
