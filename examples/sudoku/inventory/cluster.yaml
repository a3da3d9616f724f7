# Where the example runs. Put the addresses of your own hosts here.
cluster: sudoku
root: ~/sudoku
releases: ../releases
hosts:
  hostA: {address: host1}
  hostB: {address: host2}
  hostC: {address: host3}
groups:
  solvers: [hostA, hostB, hostC]
  front: [hostA, hostB]
