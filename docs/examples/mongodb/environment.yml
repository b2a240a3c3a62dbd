channels:
  - conda-forge
  - nodefaults
dependencies:
  - mongodb=8.3.7
  - python=3.15
  - pip
  - pip:
      - pymongo==4.21.0
