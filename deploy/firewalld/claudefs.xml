<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>ClaudeFS</short>
  <description>A ClaudeFS server, for its clients and the other servers.</description>
  <port protocol="tcp" port="9510"/>
</service>
