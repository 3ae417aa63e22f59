apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: manes
spec:
  # Without `replicas`, manes-0 starts alone, creates the ledger and gets the root key. Applying this file again
  # leaves the number to the autoscaler.
  serviceName: manes-hosts
  # A host that waits for its enrolment must not hold up the others.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  # A host that comes back has its enrolled key and its copy of the ledger.
  persistentVolumeClaimRetentionPolicy: { whenScaled: Retain, whenDeleted: Retain }
  selector:
    matchLabels: { app: manes }
  template:
    metadata:
      labels: { app: manes }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A host lets its attempts end first, and a model has ten minutes for an answer.
      terminationGracePeriodSeconds: 660
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        # By default, each start would open the private keys to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: manes }
      containers:
        - name: manes
          image: manes
          args:
            - up
            - --wait
            - --no-dashboard
            - --listen=0.0.0.0:8700
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            - --public-url=https://agents.example.com
            - --metrics=0.0.0.0:9464
          env:
            - name: MANES_LEDGER
              value: nats://nats-0.nats:4222,nats-1.nats:4222,nats-2.nats:4222/shop
            - name: NATS_USER
              value: manes
            - name: NATS_PASSWORD
              valueFrom:
                secretKeyRef: { name: manes, key: NATS_PASSWORD }
            - name: ANTHROPIC_API_KEY
              valueFrom:
                secretKeyRef: { name: manes, key: ANTHROPIC_API_KEY }
          ports:
            - { name: https, containerPort: 8700 }
            - { name: metrics, containerPort: 9464 }
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          # A standby stays ready while the leader changes. A leader that has lost NATS has to leave the service soon.
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # The service needs a moment until it sends no more connections here.
            preStop:
              sleep: { seconds: 5 }
          resources:
            requests: { cpu: "2", memory: 4Gi }
            # The leader divides the work by the cores of the hosts. Without a limit, all cores of the node count.
            limits: { cpu: "2", memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            # The folder stays writable, because a host writes /project/.manes.
            - { name: project, mountPath: /project/manes.toml, subPath: manes.toml }
            - { name: tls, mountPath: /tls }
      volumes:
        - name: project
          configMap: { name: manes-project }
        - name: tls
          secret: { secretName: manes-tls }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
---
# The front door. Any host serves any request, so it needs no affinity.
apiVersion: v1
kind: Service
metadata:
  name: manes
spec:
  selector: { app: manes }
  ports:
    - { name: https, port: 443, targetPort: https }
---
apiVersion: v1
kind: Service
metadata:
  name: manes-hosts
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: manes }
  ports:
    - { name: metrics, port: 9464 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: manes
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: manes }
