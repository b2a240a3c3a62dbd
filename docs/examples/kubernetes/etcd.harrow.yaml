# harrow's client for etcd talks to these pods, and asks them which one leads.
x-harrow:
  services:
    etcd: { target: etcd }
