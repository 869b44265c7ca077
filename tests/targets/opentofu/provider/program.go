package main

import (
	"context"
	"os/exec"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// program is a data source that runs a program while planning, as any provider can.
type program struct{}

type programModel struct {
	Script types.String `tfsdk:"script"`
	Output types.String `tfsdk:"output"`
}

func (*program) Metadata(_ context.Context, _ datasource.MetadataRequest, r *datasource.MetadataResponse) {
	r.TypeName = "shelf_program"
}

func (*program) Schema(_ context.Context, _ datasource.SchemaRequest, r *datasource.SchemaResponse) {
	r.Schema = schema.Schema{Attributes: map[string]schema.Attribute{
		"script": schema.StringAttribute{Required: true, Description: "For the shell."},
		"output": schema.StringAttribute{Computed: true},
	}}
}

func (*program) Read(ctx context.Context, q datasource.ReadRequest, r *datasource.ReadResponse) {
	var m programModel
	r.Diagnostics.Append(q.Config.Get(ctx, &m)...)
	output, err := exec.CommandContext(ctx, "sh", "-c", m.Script.ValueString()).Output()
	if err != nil {
		r.Diagnostics.AddError("Failed", err.Error())
		return
	}
	m.Output = types.StringValue(string(output))
	r.Diagnostics.Append(r.State.Set(ctx, &m)...)
}
