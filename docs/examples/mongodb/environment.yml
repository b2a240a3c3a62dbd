channels:
  - conda-forge
  - nodefaults
dependencies:
  - mongodb=8.3.7
  - pymongo=4.18.2
  - python=3.12
